//! The command line that runs a step's script.

/// The step output that lists missing programs, one per line.
pub(crate) const MISSING_PROGRAMS_OUTPUT: &str = ".lacks";

/// The step output that exists if the shell does not call [`NOT_FOUND_HANDLER`].
pub(crate) const NO_HANDLER_OUTPUT: &str = ".no-handler";

/// Prefers bash, because the shell that Testkube injects supports bash syntax. BusyBox also calls the handler unless it
/// was built without that option, and dash never does, so any other shell is tested.
const SELECT_SHELL: &str = r#"if command -v bash >/dev/null 2>&1; then exec bash -c "$1export -f command_not_found_handle; $0"; fi
shell=$(command -v sh || echo /bin/sh)
[ "$("$shell" -c 'command_not_found_handle() { echo called; }; seaworthy-no-such-command; true' 2>/dev/null)" ] || true >/testkube/outputs/.no-handler
exec "$shell" -c "$1$0" sh"#;
/// Records every command that the shell does not find, even if the script ignores the error.
const NOT_FOUND_HANDLER: &str = "command_not_found_handle() { echo \"$1\" >> /testkube/outputs/.lacks; echo \"$1: command not found\" >&2; \
    return 127; }; ";

/// Returns the start of a command line that runs an inspection, and then the rest of the line.
pub(crate) fn inspection_prefix(inspection: &str) -> [String; 4] {
    ["/bin/sh", "-c", &format!("({inspection}); exec \"$@\""), "sh"].map(str::to_owned)
}

/// Returns the command that runs a script with `set -e`.
pub(crate) fn argv(script: &str) -> [String; 5] {
    ["/bin/sh", "-c", SELECT_SHELL, &format!("set -e\n{script}"), NOT_FOUND_HANDLER].map(str::to_owned)
}
