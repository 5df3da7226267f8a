# Each function exits unless it can rule out a shell script. inspection.rs appends the calls.
exec </dev/null >/dev/null 2>&1

check_file() {
    [ -f "$1" ] && [ -x "$1" ] || return 0
    line=
    read -r line <"$1"
    case "$line " in
        '#!'*sh[[:space:]]*) exit ;;
        '#!'* | ?ELF*) ;;
        # A shell runs any other file as a script.
        *) exit ;;
    esac
}

check_command() {
    found=$(command -v "$1") || exit
    case "$found" in
        /*) [ -x "$found" ] || exit ;;
        # The step may change its directory.
        */*) exit ;;
    esac
    check_file "$found"
}

check_argument() {
    if command -v "$1"; then check_file "$(command -v "$1")"; fi
}

