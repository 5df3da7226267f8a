//! Scripts, for the shell that there is.

/// The value that steps leave when a program is missing: its name, line by line.
pub(crate) const LACKS: &str = ".lacks";

/// The shell that Testkube brings along understands what bash does, and other shells do not.
const CHOOSE: &str =
    r#"if command -v bash >/dev/null 2>&1; then exec bash -c "$1$0"; else exec sh -c "$0"; fi"#;
/// Bash asks it for every command that it does not find, however the script goes on then.
const TELL: &str = "command_not_found_handle() { echo \"$1\" >> /testkube/outputs/.lacks; echo \"$1: command not found\" >&2; \
    return 127; }; export -f command_not_found_handle; ";

/// Gives the command that runs a script, which ends with its first error.
pub(crate) fn words(script: &str) -> [String; 5] {
    ["/bin/sh", "-c", CHOOSE, &format!("set -e\n{script}"), TELL].map(str::to_owned)
}
