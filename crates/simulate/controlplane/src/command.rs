//! Interprets trivial container commands: `sleep 5`, `exit 3`, `echo hello`, or a shell script made only of
//! those.

use crate::behaviour::{ANY_COMMAND, DurationRange, ExecStub, ExitBehaviour};
use object::{Time, Value};
use std::time::Duration;

/// Commands that take no time and do not indicate whether the container should keep running.
const IDLE: [&str; 4] = ["true", ":", "echo", "date"];
/// Shell metacharacters that the interpreter does not support.
const SYNTAX: [char; 8] = ['|', '&', '$', '`', '(', '{', '<', '\\'];

/// The interpreted effect of a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Script {
    /// The output, each piece with its offset from the start.
    pub output: Vec<(Duration, String)>,
    /// What it writes to standard error before it exits.
    pub stderr: String,
    /// The run time; `None` if it never exits.
    pub lasts: Option<Duration>,
    pub code: u8,
    /// Whether it is the result of the rule for any command.
    pub is_guess: bool,
    /// Whether it contains more than instantaneous commands.
    is_significant: bool,
}

/// The state of the interpreter.
struct Shell {
    began: Time,
    now: Duration,
    script: Script,
    /// Whether `set -e` is in effect.
    ends_at_failure: bool,
}

/// Part of a script.
#[derive(PartialEq)]
enum Token {
    Word(String),
    /// `&&`
    And,
    /// `;` or the end of a line.
    Next,
}

/// Returns a container's command and arguments.
pub(crate) fn words(container: &Value) -> Vec<&str> {
    container["command"].items().iter().chain(container["args"].items()).map(Value::str).collect()
}

impl Script {
    /// Interprets a command that starts at the given time; `None` if it is not trivial.
    pub(crate) fn of(words: &[&str], began: Time) -> Option<Self> {
        let (path, arguments) = words.split_first()?;
        let program = path.rsplit('/').next()?;
        let shell = Shell { began, now: Duration::ZERO, script: Self::default(), ends_at_failure: false };
        let option = arguments.first().filter(|option| option.starts_with('-') && option.ends_with('c'));
        match option.filter(|_| matches!(program, "sh" | "bash" | "ash")) {
            Some(option) => {
                Shell { ends_at_failure: option.contains('e'), ..shell }.run(&tokens(arguments.get(1)?)?)
            }
            None => {
                let words = [&[program], arguments].concat();
                shell.run(&words.into_iter().map(|word| Token::Word(word.to_owned())).collect::<Vec<_>>())
            }
        }
    }

    /// Returns a script that prints a canned result and exits.
    pub(crate) fn replying(reply: &ExecStub) -> Self {
        let output = vec![(Duration::ZERO, reply.output.to_string())];
        let stderr = reply.stderr.to_string();
        let is_guess = *reply.command == *ANY_COMMAND;
        Self { output, stderr, is_guess, lasts: Some(Duration::ZERO), code: reply.code, is_significant: true }
    }

    /// Returns how a container that runs this script exits, if the script determines that.
    pub(crate) fn course(&self) -> Option<ExitBehaviour> {
        let exits =
            |after| ExitBehaviour::Exits { after: DurationRange::new(after, after), code: self.code.into() };
        self.is_significant.then(|| self.lasts.map_or(ExitBehaviour::Forever, exits))
    }
}

impl Shell {
    fn run(mut self, tokens: &[Token]) -> Option<Script> {
        'script: for list in tokens.split(|token| *token == Token::Next) {
            let mut statements = list.split(|token| *token == Token::And).peekable();
            while let Some(statement) = statements.next() {
                let words = statement.iter().filter_map(|token| match token {
                    Token::Word(word) => Some(word.as_str()),
                    Token::And | Token::Next => None,
                });
                let words: Vec<&str> = words.collect();
                let Some((program, arguments)) = words.split_first() else { continue };
                self.script.is_significant |= !IDLE.contains(program);
                if !self.execute(program, arguments)? {
                    return Some(self.script);
                }
                if self.script.code != 0 {
                    if self.ends_at_failure && statements.peek().is_none() {
                        break 'script;
                    }
                    // The rest of an `&&` chain is skipped.
                    break;
                }
            }
        }
        self.script.lasts = Some(self.now);
        Some(self.script)
    }

    /// Runs one statement. Returns false if the script cannot continue.
    fn execute(&mut self, program: &str, arguments: &[&str]) -> Option<bool> {
        let mut code = 0;
        match program {
            "sleep" if matches!(arguments, ["infinity" | "inf"]) => {
                self.script.lasts = None;
                return Some(false);
            }
            "sleep" if !arguments.is_empty() => {
                for argument in arguments {
                    self.now = self.now.checked_add(seconds(argument)?)?;
                }
            }
            // Seaworthy itself, in the pods of active checks (`server::active_checks`): the server runs
            // forever, all others exit.
            "seaworthy" if arguments.starts_with(&["canary", "serve"]) => {
                self.script.lasts = None;
                return Some(false);
            }
            "seaworthy" if arguments.first() == Some(&"canary") => {}
            "exit" => {
                code = arguments.first().map_or(Some(self.script.code), |code| code.parse().ok())?;
                (self.script.lasts, self.script.code) = (Some(self.now), code);
                return Some(false);
            }
            "false" => code = 1,
            "set" => {
                let has_option =
                    |letter: char| arguments.iter().any(|set| set.starts_with('-') && set.contains(letter));
                self.ends_at_failure |= has_option('e');
            }
            "echo" => self.write(arguments, |words| {
                let (words, end) =
                    if words.first() == Some(&"-n") { (&words[1..], "") } else { (words, "\n") };
                words.join(" ") + end
            }),
            "date" => {
                let now = self.began + self.now;
                self.write(arguments, |words| if words.is_empty() { date(now) } else { String::new() });
            }
            idle if IDLE.contains(&idle) => {}
            _ => return None,
        }

        self.script.code = code;
        Some(true)
    }

    /// Prints a text, unless it is redirected to a file.
    fn write(&mut self, arguments: &[&str], text: impl Fn(&[&str]) -> String) {
        let text =
            if arguments.iter().any(|word| word.starts_with('>')) { String::new() } else { text(arguments) };
        if !text.is_empty() {
            self.script.output.push((self.now, text));
        }
    }
}

/// Tokenizes a script; `None` if it contains anything but words, quotes, `&&` and `;`.
fn tokens(text: &str) -> Option<Vec<Token>> {
    let mut tokens = Vec::new();
    let mut word = None::<String>;
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        let between = match letter {
            ' ' | '\t' => None,
            ';' | '\n' => Some(Token::Next),
            '&' if letters.next_if_eq(&'&').is_some() => Some(Token::And),
            '"' | '\'' => {
                let word = word.get_or_insert_default();
                loop {
                    match letters.next()? {
                        end if end == letter => break,
                        '$' | '`' | '\\' if letter == '"' => return None,
                        inner => word.push(inner),
                    }
                }
                continue;
            }
            special if SYNTAX.contains(&special) => return None,
            plain => {
                word.get_or_insert_default().push(plain);
                continue;
            }
        };
        tokens.extend(word.take().map(Token::Word).into_iter().chain(between));
    }
    tokens.extend(word.map(Token::Word));
    Some(tokens)
}

/// Parses a duration as `sleep` does: `5`, `0.5`, `2m`.
fn seconds(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(text.trim_end_matches(char::is_alphabetic).len());
    let factor = [("", 1.0), ("s", 1.0), ("m", 60.0), ("h", 3600.0), ("d", 86400.0)];
    let (_, factor) = factor.into_iter().find(|(name, _)| *name == unit)?;
    Duration::try_from_secs_f64(number.parse::<f64>().ok()? * factor).ok()
}

/// Formats a time as `date` does: `Mon Dec 21 13:12:38 UTC 2026`.
fn date(now: Time) -> String {
    let text = now.rfc1123();
    let words: Vec<&str> = text.split([',', ' ']).filter(|word| !word.is_empty()).collect();
    let [weekday, day, month, year, time, zone] = words[..] else { return String::new() };
    format!("{weekday} {month} {:>2} {time} {zone} {year}\n", day.trim_start_matches('0'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn script(command: &Value) -> Option<Script> {
        Script::of(&words(&value!({"command": command})), Time::from_unix_seconds(1_797_858_758))
    }

    #[test]
    fn simple_shell_commands_are_interpreted() {
        let exits = |seconds: f64, code: i32| {
            let after = Duration::from_secs_f64(seconds);
            Some(ExitBehaviour::Exits { after: DurationRange::new(after, after), code })
        };
        for (command, expected) in [
            (value!(["sleep", "5"]), exits(5.0, 0)),
            (value!(["/bin/sleep", "1.5m"]), exits(90.0, 0)),
            (value!(["sleep", "infinity"]), Some(ExitBehaviour::Forever)),
            (value!(["/usr/bin/seaworthy", "canary", "serve", "a"]), Some(ExitBehaviour::Forever)),
            (value!(["/usr/bin/seaworthy", "canary", "ask"]), exits(0.0, 0)),
            (value!(["sh", "-c", "echo hello; sleep 2 && exit 3"]), exits(2.0, 3)),
            (value!(["/bin/bash", "-ec", "set -x\nfalse"]), exits(0.0, 1)),
            (value!(["sh", "-c", "exit 1; sleep 100"]), exits(0.0, 1)),
            (value!(["sh", "-c", "false; true"]), exits(0.0, 0)),
            (value!(["sh", "-c", "false && exit 3; sleep 2"]), exits(2.0, 0)),
            (value!(["sh", "-c", "false && exit 3"]), exits(0.0, 1)),
            (value!(["sh", "-c", "set -eu; false; sleep 2"]), exits(0.0, 1)),
            (value!(["sh", "-c", "false; exit"]), exits(0.0, 1)),
            (value!(["sh", "-c", "echo 'later; exit 3 '"]), None),
            (value!(["echo", "later; exit 3"]), None),
            (value!(["sh", "-c", "while true; do sleep 5; done"]), None),
            (value!(["sh", "-c", "sleep $TIME"]), None),
            (value!(["sh", "-c", "curl web || exit 1"]), None),
            (value!(["date"]), None),
            (value!(["sleep", "soon"]), None),
            (value!(["/app/server"]), None),
            (value!([]), None),
        ] {
            assert_eq!(script(&command).and_then(|script| script.course()), expected, "{command}");
        }
        let argued = value!({"args": ["sleep", "5"]});
        assert_eq!(words(&argued), ["sleep", "5"], "kubectl run writes arguments");
    }

    #[test]
    fn command_output_is_logged_at_the_time_of_its_statement() {
        for (command, expected) in [
            (value!(["echo", "a;  b", "c"]), vec![(0, "a;  b c\n")]),
            (value!(["sh", "-c", "echo 'a  b' \"c\"; sleep 2; echo -n d"]), vec![(0, "a  b c\n"), (2, "d")]),
            (
                value!(["sh", "-c", "echo hidden > /dev/null; date"]),
                vec![(0, "Mon Dec 21 13:12:38 UTC 2026\n")],
            ),
            (value!(["sh", "-c", "false && echo never"]), vec![]),
        ] {
            let output = script(&command).expect("a plain script").output;
            let output: Vec<_> = output.iter().map(|(at, text)| (at.as_secs(), text.as_str())).collect();
            assert_eq!(output, expected, "{command}");
        }
    }
}
