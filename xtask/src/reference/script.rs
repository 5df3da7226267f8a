//! Runs request scripts and records the responses.
//!
//! A script is a JSON Lines file in the format of a recording, of which only `name` and `request` are read. A
//! request has `method`, `path`, `body` or `raw`, `type`, `accept`, `user` and `headers`. `save` stores
//! values of the response, by JSON pointer, for `${name}` in later requests. `poll` repeats the request until
//! a pointer has a value. `pick` keeps parts of the response. `lines` reads that many lines of a watch. A row
//! named `setup` only prepares later rows.

use super::https::{ApiRequest, ApiResponse, Endpoint};
use super::normal::Normalizer;
use crate::Failure;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

const POLL_TIMEOUT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(200);
/// The response headers that are compared.
const HEADERS: &[&str] = &["content-type", "warning", "retry-after", "allow"];

pub(super) fn read(path: &Path) -> Result<Vec<Value>, Failure> {
    let refuse = |reason: String| {
        Failure::new(format!("{}{reason}", path.display()), "a script has one JSON object a line")
    };
    let text = std::fs::read_to_string(path).map_err(|error| refuse(format!(": {error}")))?;
    let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
    lines
        .map(|(at, line)| {
            let row: Value =
                serde_json::from_str(line).map_err(|error| refuse(format!(", line {}: {error}", at + 1)))?;
            match (row["name"].as_str(), row["request"]["method"].as_str(), row["request"]["path"].as_str()) {
                (Some(_), Some(_), Some(_)) => Ok(row),
                _ => Err(refuse(format!(
                    ", line {}: name, request.method and request.path are needed",
                    at + 1
                ))),
            }
        })
        .collect()
}

/// Runs a script, and returns its rows with the normalized responses.
pub(super) fn play(endpoint: &Endpoint, script: &[Value]) -> Vec<Value> {
    let mut saved = BTreeMap::new();
    let mut normal = Normalizer::default();
    script.iter().map(|row| play_row(endpoint, row, &mut saved, &mut normal)).collect()
}

fn play_row(
    endpoint: &Endpoint,
    row: &Value,
    saved: &mut BTreeMap<String, String>,
    normal: &mut Normalizer,
) -> Value {
    let request = &row["request"];
    let deadline = Instant::now() + POLL_TIMEOUT;
    let (answer, body) = loop {
        let (answer, body) = send(endpoint, request, saved);
        if is_reached(&request["poll"], &body) || Instant::now() > deadline {
            break (answer, body);
        }
        std::thread::sleep(POLL);
    };
    for (name, pointer) in request["save"].as_object().into_iter().flatten() {
        let found = at(&body, pointer.as_str().unwrap_or_default());
        saved.insert(name.clone(), found.as_str().map_or_else(|| found.to_string(), str::to_owned));
    }
    if row["name"] == "setup" {
        return json!({"name": "setup", "request": request});
    }
    let shown = match request["pick"].as_array() {
        None => body,
        Some(picks) => {
            let picks = picks.iter().filter_map(Value::as_str);
            Value::Object(picks.map(|pick| (pick.to_owned(), at(&body, pick).clone())).collect())
        }
    };
    let headers: Map<String, Value> = HEADERS
        .iter()
        .filter_map(|name| answer.header(name).map(|value| ((*name).to_owned(), normal.text(value).into())))
        .collect();
    json!({
        "name": row["name"], "request": request, "status": answer.status, "headers": headers,
        "body": normal.value(&shown, ""),
    })
}

/// Sends the request of a row. If the server does not respond, the status is 0.
fn send(endpoint: &Endpoint, request: &Value, saved: &BTreeMap<String, String>) -> (ApiResponse, Value) {
    let fill = |text: &str| {
        saved.iter().fold(text.to_owned(), |text, (name, value)| text.replace(&format!("${{{name}}}"), value))
    };
    let text = |field: &str| request[field].as_str();
    let mut headers = vec![
        ("User-Agent".to_owned(), "script/1.0".to_owned()),
        ("Accept".to_owned(), text("accept").unwrap_or("application/json").to_owned()),
    ];
    headers.extend(text("user").map(|token| ("Authorization".to_owned(), format!("Bearer {token}"))));
    let body = match (text("raw"), request.get("body")) {
        (Some(raw), _) => Some(fill(raw)),
        (None, Some(body)) => Some(fill(&body.to_string())),
        (None, None) => None,
    };
    if body.is_some() {
        headers.push(("Content-Type".to_owned(), text("type").unwrap_or("application/json").to_owned()));
    }
    for (name, value) in request["headers"].as_object().into_iter().flatten() {
        headers.retain(|(known, _)| !known.eq_ignore_ascii_case(name));
        headers.push((name.clone(), value.as_str().unwrap_or_default().to_owned()));
    }
    let path = fill(text("path").unwrap_or_default());
    let lines = request["lines"].as_u64().map(|lines| lines as usize);
    let method = text("method").unwrap_or_default();
    let api_request = ApiRequest { method, path: &path, headers, body: body.map(String::into_bytes), lines };
    let answer = endpoint.send(&api_request).unwrap_or_else(|error| ApiResponse {
        body: error.to_string().into_bytes(),
        ..ApiResponse::default()
    });
    let response_text = answer.text();
    let parsed = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| Value::String(text.to_owned()));
    let body = match lines {
        Some(lines) => response_text.lines().take(lines).map(parsed).collect(),
        None => parsed(&response_text),
    };
    (answer, body)
}

fn is_reached(poll: &Value, body: &Value) -> bool {
    let Some(pointer) = poll["pointer"].as_str() else { return true };
    let found = at(body, pointer);
    match poll.get("equals") {
        Some(wanted) => found == wanted,
        None => !(found.is_null() || found == "" || found.as_array().is_some_and(Vec::is_empty)),
    }
}

/// Returns the value at a JSON pointer. A negative index counts from the end of a list.
fn at<'a>(value: &'a Value, pointer: &str) -> &'a Value {
    const NONE: &Value = &Value::Null;
    pointer.split('/').filter(|part| !part.is_empty()).fold(value, |node, part| match node {
        Value::Array(items) => {
            let index = part.parse::<isize>().ok();
            let index = index.and_then(|at| {
                if at < 0 { items.len().checked_add_signed(at) } else { usize::try_from(at).ok() }
            });
            index.and_then(|at| items.get(at)).unwrap_or(NONE)
        }
        Value::Object(map) => map.get(&part.replace("~1", "/").replace("~0", "~")).unwrap_or(NONE),
        _ => NONE,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pointers_reach_into_lists_and_maps() {
        let value = json!({"a/b": [{"c": 1}, {"c": 2}]});
        assert_eq!(at(&value, "/a~1b/-1/c"), 2);
        assert_eq!(at(&value, "/a~1b/0/c"), 1);
        assert_eq!(at(&value, "/a~1b/7/c"), &Value::Null);
        assert!(is_reached(&json!({"pointer": "/a~1b", "present": true}), &value));
        assert!(!is_reached(&json!({"pointer": "/a~1b/0/c", "equals": 2}), &value));
    }
}
