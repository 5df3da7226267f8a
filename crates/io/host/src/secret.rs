//! References to secrets, `env:NAME` and `file:PATH`, which keep the values out of command lines and configuration files.

use crate::files::{self, ReadError};
use redact::Secret;
use std::path::Path;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Why a secret reference could not be resolved.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The text is not repeated, because it may be the secret itself.
    #[error("a secret must be passed as env:NAME (an environment variable) or file:PATH (a file)")]
    NotAReference,
    #[error("environment variable {name} is not set")]
    UnsetVariable { name: String },
    #[error(transparent)]
    File(#[from] ReadError),
}

/// Returns the secret that `env:NAME` or `file:PATH` refers to. A path is relative to `directory`, and trailing whitespace in
/// the file is removed.
pub fn resolve(reference: &str, directory: &Path) -> Result<Secret, SecretError> {
    match reference.split_once(':') {
        Some(("env", name)) => {
            let value =
                std::env::var(name).map_err(|_| SecretError::UnsetVariable { name: name.to_owned() })?;
            Ok(Secret::new(&value))
        }
        Some(("file", path)) => {
            Ok(Secret::new(files::read_text(&directory.join(path), FILE_BYTES_MAX)?.trim_end()))
        }
        _ => Err(SecretError::NotAReference),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_resolved_and_a_literal_is_rejected_without_being_repeated() {
        let directory = files::temporary_directory("test").unwrap();
        std::fs::write(directory.path().join("token"), "hunter2\n").unwrap();
        assert_eq!(resolve("file:token", directory.path()).unwrap().expose(), "hunter2");
        let Err(error) = resolve("user:hunter2", directory.path()) else {
            panic!("a literal is not a reference")
        };
        assert!(!error.to_string().contains("hunter2"));
    }
}
