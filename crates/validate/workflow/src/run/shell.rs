//! Scripts, for the shell that there is.

/// The value that steps leave when a program is missing: its name, line by line.
pub(crate) const MISSING_PROGRAMS_OUTPUT: &str = ".lacks";

/// The shell that Testkube brings along understands what bash does, and other shells do not.
const SELECT_SHELL: &str =
    r#"if command -v bash >/dev/null 2>&1; then exec bash -c "$1$0"; else exec sh -c "$0"; fi"#;
/// Bash asks it for every command that it does not find, however the script goes on then.
const NOT_FOUND_HANDLER: &str = "command_not_found_handle() { echo \"$1\" >> /testkube/outputs/.lacks; echo \"$1: command not found\" >&2; \
    return 127; }; export -f command_not_found_handle; ";

/// Gives the command that runs a script, which ends with its first error.
pub(crate) fn argv(script: &str) -> [String; 5] {
    ["/bin/sh", "-c", SELECT_SHELL, &format!("set -e\n{script}"), NOT_FOUND_HANDLER].map(str::to_owned)
}
