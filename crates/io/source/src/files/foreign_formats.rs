//! Recognises files that contain no objects, such as `kubectl describe` output, so that the error can say
//! what they are.

use super::split::is_klog;

/// How many leading lines are examined.
const LINES_EXAMINED: usize = 40;

/// The hint that names a supported format.
const SUPPORTED_FORMAT_HINT: &str = "expected manifests or the output of kubectl get -o yaml";

/// The magic bytes of other file formats.
const MAGIC_BYTES: [(&[u8], &str); 9] = [
    (b"%PDF", "a PDF document"),
    (b"\x89PNG", "an image"),
    (b"\xff\xd8\xff", "an image"),
    (b"GIF8", "an image"),
    (b"RIFF", "an image"),
    (b"BM", "an image"),
    (b"\xd0\xcf\x11\xe0", "an Office document"),
    (b"\x7fELF", "an executable"),
    (b"SQLite format 3", "a database"),
];

/// The name of the first entry in office documents, which are zip files.
const OFFICE: [&[u8]; 2] = [b"[Content_Types].xml", b"mimetype"];

/// Recognises a file by its first bytes.
pub(super) fn of_bytes(head: &[u8]) -> Option<String> {
    let is_binary = head.contains(&0) || std::str::from_utf8(head).is_err();
    let known =
        MAGIC_BYTES.iter().find(|(begin, _)| head.starts_with(begin) && (is_binary || begin.len() > 2));
    // The name follows the first 30 bytes of a zip's first header (APPNOTE.TXT, 4.3.7).
    let is_office =
        head.starts_with(b"PK") && OFFICE.iter().any(|name| head[30.min(head.len())..].starts_with(name));
    let what = known.map(|(_, what)| *what).or(is_office.then_some("an Office document"))?;
    Some(format!("this is {what}; {SUPPORTED_FORMAT_HINT}"))
}

/// Recognises a text that contained no object.
pub(super) fn of_text(text: &str) -> Option<String> {
    let lines: Vec<&str> =
        text.lines().map(str::trim_end).filter(|line| !line.is_empty()).take(LINES_EXAMINED).collect();
    let any = |is: fn(&str) -> bool| lines.iter().any(|line| is(line));
    let most = |is: fn(&str) -> bool| lines.iter().filter(|line| is(line)).count() * 2 > lines.len();
    let first = lines.first()?;
    let what = if first.to_lowercase().starts_with("<!doctype") || first.starts_with('<') {
        return Some(format!(
            "this is an HTML page, possibly a login page that was saved instead of the file; \
             {SUPPORTED_FORMAT_HINT}"
        ));
    } else if lines.contains(&"kind: Config") && lines.contains(&"clusters:") {
        return Some("this is a kubeconfig; pass it with --kubeconfig to check its cluster".to_owned());
    } else if any(is_described) {
        "the output of kubectl describe"
    } else if any(is_header) {
        "the table output of kubectl get"
    } else if most(is_logged) {
        "a log"
    } else if let Some(message) = lines.iter().find(|line| is_kubectl_error(line)) {
        return Some(format!("no Kubernetes objects found; kubectl reported: {message}"));
    } else if text.contains("{{") {
        return Some("this is a template; render it first, for example with helm template".to_owned());
    } else if lines.iter().all(|line| is_name(line)) {
        "a list of names"
    } else {
        return None;
    };
    Some(format!("this is {what}; {SUPPORTED_FORMAT_HINT}"))
}

/// Recognises a line of `kubectl describe`, such as `Namespace:    shop`.
fn is_described(line: &str) -> bool {
    let fields = ["Name", "Namespace", "Labels", "Annotations", "Selector", "CreationTimestamp"];
    line.split_once(':').is_some_and(|(name, value)| fields.contains(&name) && value.starts_with("  "))
}

/// Recognises a table header, such as `NAMESPACE   NAME   READY`.
fn is_header(line: &str) -> bool {
    let is_title =
        |character: char| character.is_ascii_uppercase() || matches!(character, ' ' | '-' | '(' | ')' | '%');
    line.contains("  ") && line.len() > 8 && line.chars().all(is_title)
}

fn is_logged(line: &str) -> bool {
    let line = line.trim_start_matches(['[', '{', '"', ' ']);
    let is_time = line.len() > 10 && line.starts_with("20") && line.as_bytes()[4] == b'-';
    is_time
        || is_klog(line)
        || ["level", "ts\"", "time", "msg\"", "severity", "@timestamp"]
            .iter()
            .any(|key| line.starts_with(key))
}

fn is_kubectl_error(line: &str) -> bool {
    ["Error from server", "error: ", "No resources found", "Unable to connect"]
        .iter()
        .any(|prefix| line.starts_with(prefix))
}

/// Recognises a line of `-o name`, such as `pod/web-0`.
fn is_name(line: &str) -> bool {
    line.split_once('/')
        .is_some_and(|(kind, name)| !name.contains(['/', ' ', ':']) && !kind.contains([' ', ':']))
}
