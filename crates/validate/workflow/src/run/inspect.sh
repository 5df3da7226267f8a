# Each function exits unless it can rule out a shell script. inspection.rs appends the calls.
exec </dev/null >/dev/null 2>&1

check_file() {
    [ -f "$1" ] || return 0
    line=
    # A shell reads one byte at a time, so the first line of a large data file could take minutes.
    if [ -x "$1" ]; then read -r line <"$1"; else line=$(head -c 200 "$1" | head -n 1); fi
    case "$line " in
        '#!'*sh[[:space:]]*) exit ;;
        '#!'* | ?ELF*) ;;
        # A shell runs any other executable file as a script.
        *) [ ! -x "$1" ] || exit ;;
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
    check_file "$1"

    for file in "$1"/*; do
        if [ -x "$file" ]; then check_file "$file"; fi
    done
}

