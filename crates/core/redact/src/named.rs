//! Finds what follows a sensitive name in a text. It reads tokens instead of knowing each syntax: a name, any punctuation,
//! and a value.

use crate::names::{
    is_reference, is_secret_field, is_switch, last_word, looks_like_name, names_credential, names_password,
    suggests_secret,
};
use crate::patterns::Found;
use crate::value_set::BYTES_MIN;
use crate::{MASK, public, random, regex};
use regex::Regex;
use std::ops::Range;
use std::sync::LazyLock;

/// A value that is looked at but not masked is searched again, so this bounds the time for a text such as `pw:pw:pw:…`.
const VALUE_BYTES_MAX: usize = 8192;

/// How far after a sensitive name a word that looks like a password is masked, whatever stands between them.
const NEAR_BYTES_MAX: usize = 48;

static NAME: LazyLock<Regex> = LazyLock::new(|| regex(r"[A-Za-z][A-Za-z0-9_.-]*"));

/// What may stand between a name and its value.
static GAP: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r#"(?x)
        ^(?<quote> \\*["'`] | &quot; | %22 )? \]?
        (?: (?<pair> ,? \s* \\*["']? [Vv]alue \\*["']? \x20?[:=] | </\w+> \s* <(?:value|string)> )
          | [\x20\t]* (?<operator> => | := | -> | ==? | %3[ADad] | [:>,|(] )
          | [\x20\t]+ (?:(?:is|was|to):?\x20)?
        )
        [\x20\t]*
        (?<next_line> (?:[|>]-?)? \n [\x20\t]* )?
        (?<scheme> (?i-u:basic|bearer|token|digest|negotiate|apikey) (?:\x20|%20) )?"#,
    )
});

/// A type before a string, as in `Some("…")`, `string(9) "…"`, `[]string{"…"}` or `str = "…"`.
static TYPE: LazyLock<Regex> = LazyLock::new(|| regex(r"^[\w.\[\]]+(?:\(\d+\) | = |[({]\[?)"));
/// What ends a value that may have spaces: the next pair, a comment, or the punctuation around it.
static PHRASE_END: LazyLock<Regex> = LazyLock::new(|| regex(r#", |[^;] [\w.-]+[:=]| \#|\\?"|\n"#));

/// The words with which a message goes on to say something about a credential. Any other word may be the credential.
const REMARKS: &str = "a again an and argument as at authentication bad because but by can cannot command context could \
    default does empty environment error field file first flag for forbidden found from given has hash here if in incorrect \
    instead invalid is key login may mismatch must nil no none not null of on only open option or parameter permission policy \
    read reset secret set should that the this to too twice unable unbound unknown unset value variable was when which with \
    without wrong";

/// How firmly the syntax ties a value to its name.
#[derive(Clone, Copy, PartialEq)]
enum Link {
    /// As in `name=value`, `"name": value` or a line of YAML.
    Assignment,
    /// As in `--name value`.
    Flag,
    /// A colon within a line, which also separates the parts of an error message.
    Colon,
    /// Only a space or a comma.
    Neighbor,
}

/// Returns the values that follow sensitive names.
pub(crate) fn find(text: &str) -> Vec<Found<'_>> {
    let mut found = Vec::new();
    let mut from = 0;

    while let Some(name) = NAME.find_at(text, from) {
        from = name.end();
        if is_secret_field(name.as_str()) || name.as_str() == "secret" {
            found.extend(value_after(text, name.range()).inspect(|value| from = value.range.end));
        }

        if suggests_secret(name.as_str()) && name.as_str() != "PASS" {
            let limit = text.floor_char_boundary(name.end() + 2 * NEAR_BYTES_MAX);
            let near = random::password_like(text, name.end()..limit)
                .filter(|word| word.start <= name.end() + NEAR_BYTES_MAX);
            found.extend(near.map(|range| Found { range, name: None, is_certain: false }));
        }
    }
    found
}

fn value_after(text: &str, at: Range<usize>) -> Option<Found<'_>> {
    let name = &text[at.clone()];
    let before = &text[..at.start];
    let gap = GAP.captures(&text[at.end..]).filter(|_| !name.ends_with('.'))?;
    let start = at.end + gap[0].len();
    let rest = &text[start..text.floor_char_boundary(start + VALUE_BYTES_MAX)];

    let operator = gap.name("operator").map_or("", |operator| operator.as_str());
    if operator == "," && gap.name("quote").is_none() {
        return None;
    }

    let lead = before.trim_end_matches([' ', '\t', '-', '"', '\'', '\\']);
    let starts_line = lead.is_empty() || lead.ends_with('\n');
    let is_key = gap.name("quote").is_some()
        && (starts_line || lead.ends_with("%22") || lead.ends_with([';', '{', ',', '[', '(']));

    let is_assigned = matches!(operator, ":" | "=" | "=>");
    let has_spaces = is_assigned && gap[0].ends_with(' ') && may_have_spaces(name);

    let quoted = quoted_length(rest).or_else(|| enclosed_length(rest).filter(|_| is_assigned));
    let length = match quoted {
        Some(length) => length,
        None if gap[0].ends_with('>') && operator.len() < 2 => {
            rest.find('<').filter(|at| rest[*at..].starts_with("</") && !before.ends_with('/'))?
        }
        None if has_spaces && starts_line => line_length(rest),
        None if has_spaces && !is_switch(&rest[..word_length(rest)]) => phrase_length(rest),
        None => word_length(rest),
    };

    // The next line is the value only if it is one word, and not another key.
    if gap.name("next_line").is_some()
        && (operator != ":" || rest[..line_length(rest)].contains([' ', ':', '=']))
    {
        return None;
    }

    let value = rest[..length].trim_matches(['"', '\'', '`', '\\']);
    let is_punctuation = value.chars().count() < BYTES_MIN && !value.contains(char::is_alphanumeric);
    if is_reference(value) || is_switch(value) || value.starts_with(MASK) || is_punctuation {
        return None;
    }

    let ends_line = line_length(&rest[length..]) == 0;
    let is_last = ends_line || rest[length..].starts_with(['"', '\'']);
    let is_message = is_remark(value) && (value.contains(' ') || name.contains("secrets"));

    let link = match operator {
        _ if gap.name("pair").is_some() => Link::Assignment,
        ":" if is_key || gap.name("scheme").is_some() && name.ends_with("ion") => Link::Assignment,
        ":" if starts_line && ends_line && gap[0].ends_with(' ') && !is_message => Link::Assignment,
        // Here the name is that of an object or a resource: `Secret shop/db-password: not found`.
        ":" if before.ends_with('/') || gap.name("quote").is_some() => Link::Neighbor,
        ":" => Link::Colon,
        "" | "," if before.ends_with("--") => Link::Flag,
        // A pair, a row of a table, or a line that has nothing but a variable and its value.
        "," if is_key && !lead.ends_with(',') => Link::Colon,
        "|" | "->" => Link::Colon,
        "" if gap[0].contains('\t')
            || is_last && names_password(name) && !name.eq_ignore_ascii_case("pass") =>
        {
            Link::Colon
        }
        "" | "==" | "," | "(" => Link::Neighbor,
        _ => Link::Assignment,
    };

    // In a list of quoted names, the quotes of the next one mean nothing.
    let is_quoted = quoted.is_some() && (link != Link::Neighbor || operator.is_empty());
    let is_credential = is_credential(name, link, value, is_quoted);
    let may_be_word = link == Link::Flag && names_password(name) && is_words(value) && !is_remark(value);

    let is_certain = is_credential && matches!(link, Link::Assignment | Link::Flag) && name != "secret";
    (is_credential || may_be_word).then_some(Found {
        range: start..start + length,
        name: Some(name),
        is_certain,
    })
}

fn is_credential(name: &str, link: Link, value: &str, is_quoted: bool) -> bool {
    match link {
        // Kubernetes's own fields called `secret` name a Secret.
        Link::Assignment if name == "secret" => {
            !(public::is_name(value) || value.contains(['-', '/']) && looks_like_name(value))
        }
        Link::Assignment => true,
        // Sentences name flags, too: "--token and --admin-token".
        Link::Flag => !value.starts_with('-') && (is_quoted || !value.chars().all(char::is_alphabetic)),
        Link::Neighbor if name.eq_ignore_ascii_case("pass") => false,
        _ if public::is_name(value) || is_remark(value) => false,
        Link::Colon if may_have_spaces(name) || names_credential(name) && (name != "token" || is_quoted) => {
            true
        }
        Link::Neighbor if name.eq_ignore_ascii_case("password") && is_quoted => true,
        _ => !is_ordinary(value, name),
    }
}

/// Returns whether a name is that of a passphrase, or of a header with several words.
fn may_have_spaces(name: &str) -> bool {
    names_password(name) && name != "pass" || name.ends_with("Authorization") || last_word(name) == "cookie"
}

/// Returns the length of a list, or of a string with its type.
fn enclosed_length(text: &str) -> Option<usize> {
    if let Some(wrapper) = TYPE.find(text)
        && let Some(length) = quoted_length(&text[wrapper.end()..])
    {
        return Some(wrapper.end() + length);
    }

    let items = text.lines().next()?.strip_prefix('[')?;
    Some(items.find(']').map_or(items.len(), |end| end + 1) + 1)
}

fn phrase_length(text: &str) -> usize {
    let Some(end) = PHRASE_END.find(text) else { return text.len() };

    // The match of the next pair starts with the last character of the value.
    let is_pair = end.as_str().ends_with([':', '=']);
    if is_pair { text.ceil_char_boundary(end.start() + 1) } else { end.start() }
}

/// Returns the length of the string at the start of a text, with its quotes. They may be escaped, as in JSON within JSON.
fn quoted_length(text: &str) -> Option<usize> {
    // Python marks bytes with a `b`.
    let unmarked = text.strip_prefix(['b', 'u']).unwrap_or(text);
    let content = unmarked.trim_start_matches('\\').strip_prefix(['"', '\'', '`'])?;
    let quote = &unmarked[..unmarked.len() - content.len()];

    let line = content.lines().next().unwrap_or_default();
    let end = line.match_indices(quote).find(|(at, _)| !line[..*at].ends_with('\\'));
    Some(text.len() - content.len() + end.map_or(line.len(), |(at, _)| at + quote.len()))
}

/// Returns the length of the first line without its comment.
fn line_length(text: &str) -> usize {
    let line = text.lines().next().unwrap_or_default();
    line.split(" #").next().unwrap_or_default().trim_end().len()
}

/// Returns the length of the first word, without the punctuation that closes it.
fn word_length(text: &str) -> usize {
    let mut word = text
        .split(|letter: char| letter.is_whitespace() || "\"'`".contains(letter))
        .next()
        .unwrap_or_default();

    // A password may have these characters too, so they end it only before another pair.
    let mut separators = word.match_indices(['&', ';']).filter(|(at, _)| *at > 0);
    if let Some((end, _)) = separators.next().filter(|(at, _)| word[*at..].contains('=')) {
        word = &word[..end];
    }
    word.trim_end_matches([',', ';', ':', '.', ')', ']', '}', '\\']).len()
}

fn is_remark(value: &str) -> bool {
    let first = value.split([' ', ':']).next().unwrap_or_default().to_ascii_lowercase();
    let is_participle =
        is_words(&first) && !first.contains('-') && (first.ends_with("ed") || first.ends_with("ing"));

    is_participle || REMARKS.split_whitespace().any(|remark| remark == first)
}

fn is_words(value: &str) -> bool {
    value.starts_with(char::is_alphabetic)
        && value.chars().all(|letter| letter.is_alphabetic() || "-_".contains(letter))
}

/// Returns whether the word after a sensitive name is one that any sentence could have, such as a name, a path or a count.
fn is_ordinary(value: &str, name: &str) -> bool {
    const COUNT_BYTES_MAX: usize = 5;

    let value = value.trim_start_matches(['(', '[', '{', '<', '-']);
    if value.len() <= COUNT_BYTES_MAX || value.contains(['=', ' ']) || value.contains("://") {
        return true;
    }

    let has_parts = value.contains(['/', '.', ':']) || value.contains(['-', '_']) && !names_password(name);
    let starts_with_date =
        value.split('-').next().is_some_and(|year| year.len() == 4 && year.parse::<u16>().is_ok());
    starts_with_date || looks_like_name(value) && (has_parts || is_words(value))
}

#[cfg(test)]
mod tests {
    use crate::free_text;

    #[test]
    fn even_a_plain_word_is_masked_after_a_sensitive_name() {
        for line in [
            "bad settings {'user': 'app', 'password': 'swordfish'}",
            "bad settings {'secret': b'swordfish'}",
            "request failed, X-Api-Key: swordfish",
            "headers map[Accept:[*/*] X-Auth-Token:[swordfish]]",
            r#"http.Header{"Authorization":[]string{"Basic swordfish"}}"#,
            "config {User:app Password:swordfish Port:5432}",
            r#"Config { user: "app", token: Some("swordfish") }"#,
            r#"{:user=>"app", :password=>"sword \" swordfish"}"#,
            "Array ( [db_pass] => swordfish )",
            r#"{"msg":"got {\"apiKey\":\"swordfish\"}"}"#,
            r#"<property name="password" value="swordfish"/>"#,
            "OTEL_HEADERS=Authorization=Basic swordfish",
            "Cookie: theme=dark; sid=swordfish",
            "passphrase: a1 horse swordfish",
            "next=%2Flogin%3Fpassword%3Dswordfish",
            "ALTER ROLE app PASSWORD 'swordfish' failed",
            "the password is swordfish",
            "Command '['admin.sh', '--password', 'swordfish']' returned non-zero exit status 1",
            r#"args: ["--client-secret","swordfish"]"#,
            r#"setProperty("password", "swordfish")"#,
            r#"<property name="password">swordfish</property>"#,
            "<name>password</name><value>swordfish</value>",
            "| password | swordfish |",
            "password -> swordfish, user -> app",
            "ENV DB_PASSWORD swordfish",
            ">>> 'masterauth swordfish'",
            "dbpw=swordfish",
            "password: swordfishing",
            "run --token purple-swordfish",
            r#"["password"]=> string(9) "swordfish""#,
            "password=SecretStr('swordfish') user='app'",
            r#"ERROR password: str = "swordfish""#,
            "ERROR Cookie: a=b; sid=swordfish",
            "ERROR password: correct horse swordfish, user: app",
            "ERROR Authorization: SSWS swordfish",
            r#"{"passwords": ["one", "swordfish"]}"#,
            "got &quot;password&quot;:&quot;swordfish&quot;",
            "ERROR password:\n  swordfish",
            "Invalid API key provided: Aswordfish31",
            "run --password swordfish --verbose",
            "DBPASS=a&swordfish",
            r#"truncated {"password": "swordfish"#,
            "logging in with password swordfish7 as app",
            "[('token', 'swordfish7')]",
        ] {
            let shown = free_text(line);
            assert!(!shown.contains("swordfish"), "{shown}");
            assert_eq!(free_text(&shown), shown, "masking twice changes nothing");
        }
    }

    #[test]
    fn messages_about_credentials_stay_readable() {
        for line in [
            r#"FATAL: password authentication failed for user "app""#,
            "Access denied for user 'app'@'10.0.0.1' (using password: YES)",
            "start.sh: line 3: DB_PASSWORD: unbound variable",
            "jwt.InvalidTokenError: Signature has expired",
            "failed to fetch anonymous token: connection refused",
            "couldn't find key password in Secret shop/db-v2",
            r#"secret "db-login-7h2k9m5t8f" not found"#,
            r#"Secret shop/db-password: keys "password", "username" and "token" are missing"#,
            "dial tcp auth-service:8080: i/o timeout",
            "system:serviceaccount:external-secrets:default cannot list secrets",
            "changes env[name=API_TOKEN].value",
            "the password is wrong",
            "expected at least 3 fields (`token,user,uid`)",
            "the server requires a password; pass --password or set PGPASSWORD",
            r#"unable to fetch secret="scrape-configs", ns="demo""#,
            "auth:\n  enabled: true",
            "token expired at 2026-12-30T11:58:01Z",
            "--- PASS: TestLogin (0.01s)",
        ] {
            assert_eq!(free_text(line), line);
        }
    }
}
