//! Splits one line of a script, of a connection string or of any format that is made of keys and values.

use super::super::address::UNKNOWN;
use super::keys::holds_password;

/// The characters other than whitespace that end a word.
const SEPARATORS: [char; 11] = ['"', '\'', '`', ';', '{', '}', '[', ']', '<', '>', '\\'];

pub(super) enum Token<'t> {
    Word(&'t str),
    /// A text whose end is certain, without its quotes.
    Quoted(String),
    /// `=`, `:` or `=>`.
    Assign,
    Open {
        is_list: bool,
    },
    Close,
    /// The end of a command.
    End,
}

impl Token<'_> {
    pub(super) fn text(&self) -> Option<&str> {
        match self {
            Self::Word(word) => Some(word),
            Self::Quoted(text) => Some(text),
            _ => None,
        }
    }
}

pub(super) fn split(line: &str, is_code: bool) -> Vec<Token<'_>> {
    let mut tokens: Vec<Token<'_>> = Vec::new();
    let mut rest = line;

    while let Some(first) = rest.trim_start().chars().next() {
        let is_attached = !rest.starts_with(char::is_whitespace);
        rest = rest.trim_start();

        let is_value = is_attached && matches!(tokens.last(), Some(Token::Assign));
        let is_password = match tokens[..] {
            _ if is_code || first == '-' && !is_value => false,
            [.., Token::Word(key), Token::Assign] => holds_password(key),
            [.., Token::Word(flag)] => flag.starts_with("--") && holds_password(flag) && !is_attached,
            _ => false,
        };

        let mut length = 1;
        match first {
            '#' if !is_attached => break,
            '"' | '\'' => {
                if let Some((text, after)) = quoted(rest) {
                    tokens.push(Token::Quoted(text));
                    length = rest.len() - after.len();
                }
            }
            _ if is_password => {
                length = rest.find(char::is_whitespace).unwrap_or(rest.len());
                let (word, after) = rest.split_at(length);

                // A login with a part of the password would be rejected, so it is better not to know it.
                let is_whole = (after.is_empty() || after.contains(['=', '-']))
                    && !word.ends_with([';', ',', '"', '\''])
                    && !word.contains('\\');
                tokens.push(Token::Quoted(if is_whole { word } else { UNKNOWN }.to_owned()));
            }

            '=' => tokens.push(Token::Assign),
            ':' if rest.starts_with(": ") || matches!(tokens.last(), Some(Token::Quoted(_))) => {
                tokens.push(Token::Assign)
            }
            '{' | '[' => tokens.push(Token::Open { is_list: first == '[' }),
            '}' | ']' => tokens.push(Token::Close),
            '(' if is_code => tokens.push(Token::Open { is_list: false }),
            ')' if is_code => tokens.push(Token::Close),
            ';' | '&' | '|' => tokens.push(Token::End),
            _ if first == ',' || SEPARATORS.contains(&first) => {}

            _ => {
                let word = word_at(rest, is_code);
                let assigned =
                    word.split_once('=').map(|(key, _)| key).filter(|key| !key.contains(['/', ':']));
                let key = assigned.or(word.strip_suffix(':')).filter(|_| !is_value);

                length = key.map_or(word.len(), |key| key.len() + 1);
                tokens.push(Token::Word(key.unwrap_or(word.trim_end_matches(','))));
                tokens.extend(key.map(|_| Token::Assign));
            }
        }
        rest = &rest[length..];
    }

    tokens
}

fn word_at(text: &str, is_code: bool) -> &str {
    let ends_word = |letter: char| {
        letter.is_whitespace() || SEPARATORS.contains(&letter) || is_code && matches!(letter, '(' | ')' | ',')
    };
    let end_after = |start: usize| text[start..].find(ends_word).map_or(text.len(), |length| start + length);
    let word = &text[..end_after(0)];

    // The password in a URL may contain any separator.
    let may_have_password =
        word.split_once("://").is_some_and(|(_, rest)| rest.contains(':') && !rest.contains(['@', '/']));
    let login_end = may_have_password.then(|| text.find(['@', ' ', '"', '='])).flatten();
    match login_end {
        Some(at) if text[at..].starts_with('@') => &text[..end_after(at)],
        _ => word,
    }
}

/// Splits a text that starts with a quote into the quoted part and the rest.
fn quoted(text: &str) -> Option<(String, &str)> {
    let mut letters = text.chars();
    let quote = letters.next().filter(|first| matches!(first, '"' | '\''))?;

    let mut inside = String::new();
    loop {
        match letters.next()? {
            '\\' if letters.as_str().starts_with([quote, '\\']) => inside.extend(letters.next()),
            letter if letter == quote => return Some((inside, letters.as_str())),
            letter => inside.push(letter),
        }
    }
}

/// A part of a connection string. An address at its start has no key.
pub(super) struct Pair<'t> {
    pub key: Option<&'t str>,
    pub value: String,
}

/// Splits a connection string of .NET, such as `Server=db;User Id=app` or `cache:6379,password=x`. Returns `None` for any other line.
pub(super) fn connection_string(line: &str) -> Option<Vec<Pair<'_>>> {
    let (start, _) = line.split_once('=')?;
    let hosts =
        start.rsplit_once(',').map(|(hosts, _)| hosts).filter(|hosts| !hosts.contains([' ', '/', '"']));
    let separator = if hosts.is_some() { ',' } else { ';' };

    let mut pairs = Vec::from_iter(hosts.map(|hosts| Pair { key: None, value: hosts.to_owned() }));
    let mut rest = &line[hosts.map_or(0, |hosts| hosts.len() + 1)..];
    while !rest.is_empty() {
        let (key, after) = rest.split_once('=')?;
        let (plain, after_plain) = after.split_once(separator).unwrap_or((after, ""));

        let is_command = plain.contains(" -") || plain.trim().contains(' ') && plain.contains('=');
        if is_command || !key.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b' ') {
            return None;
        }

        let (value, after) = quoted(after.trim_start()).unwrap_or((plain.trim().to_owned(), after_plain));
        pairs.push(Pair { key: Some(key.trim()), value });
        rest = after.trim_start_matches([separator, ' ']);
    }

    // The `Data Source` of SQLite, which has neither users nor databases, is a file.
    let lowercase = line.to_ascii_lowercase();
    let has_server = ["catalog", "database", "user", "uid"].iter().any(|part| lowercase.contains(part));
    for pair in &mut pairs {
        if has_server && pair.key.is_some_and(|key| key.replace(' ', "").eq_ignore_ascii_case("datasource")) {
            pair.key = Some("Server");
        }
    }

    (pairs.len() > 1 && line.contains(separator)).then_some(pairs)
}
