# Puts a root together for one command: this machine's, with other folders in some places. Nothing of it is seen outside.
# enter.sh ROOT FOLDER USER [PATH SOURCE]... -- COMMAND...
set -e
new=$1 folder=$2 user=$3
shift 3
owned=
# Puts something of this machine there.
take() {
    if [ -L "$1" ]; then
        cp -P "$1" "$new$1"
    elif [ -d "$1" ]; then
        mkdir -p "$new$1"
        mount --rbind "$1" "$new$1"
    else
        : > "$new$1"
        mount --bind "$1" "$new$1"
    fi
}
# Makes a folder anew, with all that this machine has in it, so that something can be added.
own() {
    case "$owned" in *" $1 "*) return 0 ;; esac
    if [ "$1" != / ]; then
        own "$(dirname "$1")"
        umount -l "$new$1" 2>/dev/null || :
        mkdir -p "$new$1"
    fi
    owned="$owned $1 "
    for entry in "${1%/}"/* "${1%/}"/.[!.]*; do
        if [ -e "$entry" ] || [ -L "$entry" ]; then take "$entry"; fi
    done
}
# Tells whether a path lies in a folder that was put there: what is made in it is no entry of this machine.
in_put() {
    dir=$1
    while [ "$dir" != / ] && [ "$dir" != . ]; do
        dir=$(dirname "$dir")
        case "$put" in *" $dir "*) return 0 ;; esac
    done
    return 1
}
put=
mount -t tmpfs -o mode=755 seaworthy "$new"
own /
while [ "$1" != -- ]; do
    if [ ! -e "$new$1" ]; then
        if in_put "$1"; then mkdir -p "$new$(dirname "$1")"; else own "$(dirname "$1")"; fi
        if [ -d "$2" ]; then mkdir -p "$new$1"; else : > "$new$1"; fi
    fi
    mount --rbind "$2" "$new$1"
    put="$put $1 "
    shift 2
done
shift
mkdir -p "$new$folder"
# On Debian it lies where the PATH of users does not lead.
chroot=$(command -v chroot || echo /usr/sbin/chroot)
PATH=$SEAWORTHY_STEP_PATH
unset SEAWORTHY_STEP_PATH
exec "$chroot" ${user:+--userspec="$user"} "$new" /bin/sh -c 'cd "$0" && exec "$@"' "$folder" "$@"
