#!/bin/sh
# ssh exits if its UID is not in /etc/passwd, and a cluster may assign any UID. nss_wrapper supplies the entry.
set -e
passwd=$(mktemp)
echo "seaworthy:x:$(id -u):$(id -g)::${HOME:-/}:/bin/sh" > "$passwd"
NSS_WRAPPER_PASSWD=$passwd NSS_WRAPPER_GROUP=/dev/null LD_PRELOAD=libnss_wrapper.so exec /usr/lib/openssh/ssh "$@"
