#!/usr/bin/env bash
# Creates the root file system of the image busybox:1 from the host's statically linked BusyBox.
#
# usage: busybox-root.sh DIRECTORY
set -euo pipefail

root=$1

# Pods that do not run as root must be able to read the files, whatever the caller's umask is.
umask 022
mkdir -p "$root"/{bin,etc,tmp}
chmod 1777 "$root/tmp"

cp /bin/busybox "$root/bin/"
for applet in $(/bin/busybox --list); do
  [ "$applet" = busybox ] || ln -s busybox "$root/bin/$applet"
done

printf '%s\n' root:x:0:0:root:/:/bin/sh nobody:x:65534:65534:nobody:/:/bin/false >"$root/etc/passwd"
printf '%s\n' root:x:0: nogroup:x:65534: >"$root/etc/group"
