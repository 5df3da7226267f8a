//! Command-line clients that take a password after a short flag, which does not suggest one. Probes and init containers run them.

use object::Value;

pub(crate) struct Client {
    programs: &'static [&'static str],
    flag: &'static str,
    /// Whether the password is a part of the flag's argument, as in `-pPASSWORD`.
    is_attached: bool,
}

/// The flags are those of each program's manual page.
pub(crate) const CLIENTS: [Client; 4] = [
    Client { programs: &["redis-cli", "valkey-cli"], flag: "-a", is_attached: false },
    Client {
        programs: &["mysql", "mysqladmin", "mysqldump", "mariadb", "mariadb-admin", "mariadb-dump"],
        flag: "-p",
        is_attached: true,
    },
    Client { programs: &["mongo", "mongosh", "mongodump"], flag: "-p", is_attached: false },
    Client { programs: &["curl"], flag: "-u", is_attached: false },
];

impl Client {
    /// Returns a regular expression for one shell command, up to the start of its password.
    pub(crate) fn command_pattern(&self) -> String {
        let programs = self.programs.join("|");
        let separator = if self.is_attached { "" } else { " +" };
        format!(r"(?-u:\b)(?:{programs})(?: +[^\s;|&]+)*? +{}{separator}", self.flag)
    }

    /// Returns whether an item of a list of arguments has this client's password.
    pub(crate) fn has_password(&self, arguments: &[Value], at: usize) -> bool {
        let before = &arguments[..at];
        let has_flag = if self.is_attached {
            arguments[at].str().starts_with(self.flag)
        } else {
            before.last().is_some_and(|flag| flag.str() == self.flag)
        };

        let is_program =
            |word: &Value| self.programs.contains(&word.str().rsplit('/').next().unwrap_or_default());
        has_flag && before.iter().take(WORDS_BEFORE_PROGRAM_MAX + 1).any(is_program)
    }
}

/// Allows for a wrapper such as `timeout 5`, and keeps the time for a long list of flags linear.
const WORDS_BEFORE_PROGRAM_MAX: usize = 8;
