#!/usr/bin/env bash
# Runs a command again whenever it fails, as the kubelet does with a static pod. The command ends with this script.
#
# usage: restart.sh COMMAND...
until setpriv --pdeathsig TERM "$@"; do
  sleep 1
done
