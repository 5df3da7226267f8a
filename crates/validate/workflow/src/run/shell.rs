//! The command line that runs a step's script.

/// The step output that lists missing programs, one per line.
pub(crate) const MISSING_PROGRAMS_OUTPUT: &str = ".lacks";

/// Prefers bash, because the shell that Testkube injects supports bash syntax.
const SELECT_SHELL: &str =
    r#"if command -v bash >/dev/null 2>&1; then exec bash -c "$1$0"; else exec sh -c "$0"; fi"#;
/// Records every command that bash does not find, even if the script ignores the error.
const NOT_FOUND_HANDLER: &str = "command_not_found_handle() { echo \"$1\" >> /testkube/outputs/.lacks; echo \"$1: command not found\" >&2; \
    return 127; }; export -f command_not_found_handle; ";

/// Returns the command that runs a script with `set -e`.
pub(crate) fn argv(script: &str) -> [String; 5] {
    ["/bin/sh", "-c", SELECT_SHELL, &format!("set -e\n{script}"), NOT_FOUND_HANDLER].map(str::to_owned)
}
