//! Replays recorded requests against an in-memory server and normalizes the responses.

use apiserver::{
    Driver as _, HttpBody, HttpRequest, HttpResponse, MemoryDriver, ReadAt, Server, ServerOptions,
    TokenTable, User, WatchEvent, WatchFrom, WatchStart, initial_objects,
};
use object::{GroupVersionKind, ObjectExt, Time, Value, value};
use schema::KubernetesVersion;
use std::collections::BTreeMap;
use store::Transaction;

/// One line of a recording.
pub struct Row {
    line: Value,
    /// The raw request body. Its field order affects error messages.
    body: Option<String>,
}

impl Row {
    pub fn parse(line: &str) -> Self {
        let value = object::json::parse(line.as_bytes()).expect("the fixture is JSON");
        let body = (!value["request"]["body"].is_null()).then(|| first_body(line)).flatten();
        Self { line: value, body }
    }

    /// Returns `category/case`.
    pub fn name(&self) -> &str {
        self.line["name"].str()
    }

    /// Returns the whole line, whose `status`, `headers` and `body` are the response.
    pub fn recorded(&self) -> &Value {
        &self.line
    }
}

/// Extracts the raw text of the first `body` field, which the recorder wrote exactly as it was sent.
fn first_body(line: &str) -> Option<String> {
    let (_, rest) = line.split_once("\"body\": ")?;
    let mut depth = 0_u32;
    let mut in_text = false;
    let mut escaped = false;
    for (at, letter) in rest.char_indices() {
        match letter {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => in_text = !in_text,
            '{' | '[' if !in_text => depth += 1,
            '}' | ']' if !in_text => depth -= 1,
            _ => {}
        }
        if depth == 0 && !in_text {
            return Some(rest[..=at].to_owned());
        }
    }
    None
}

/// A server that handles recorded requests in order.
pub struct Player {
    server: Server,
    driver: MemoryDriver,
    saved: BTreeMap<String, String>,
    /// The two-way mapping between our UIDs and the recorded ones.
    pairs: BTreeMap<String, String>,
}

impl Player {
    /// Creates a server with the bootstrap objects.
    pub fn new() -> Self {
        let driver = MemoryDriver::new(Time::from_unix_seconds(1_790_000_000));
        let user = |name: &str, group: &str| User { uid: name.into(), ..User::new(name, &[group]) };
        let tokens = TokenTable::default()
            .with("admintoken", user("admin", "system:masters"))
            .with("usertoken", user("alice", "devs"));
        let player = Self {
            server: Server::new(KubernetesVersion::V1_36).with_options(ServerOptions {
                tokens,
                allow_privileged: false,
                service_range_prefix: 16,
                ..ServerOptions::default()
            }),
            driver,
            saved: BTreeMap::new(),
            pairs: BTreeMap::new(),
        };
        for object in initial_objects(player.driver.now()) {
            let kind = GroupVersionKind::of(&object).expect("a complete object");
            let resource = player.server.schema().resource_for_kind(&kind.group, &kind.version, &kind.kind);
            let resource = resource.expect("a resource of the release").group_resource();
            let stored =
                player.driver.with_store(|store| store.commit(Transaction::create(&resource, object)));
            stored.expect("nothing is there twice");
        }
        player
    }

    fn ask(&self, request: HttpRequest) -> HttpResponse {
        self.driver.handle_http(&self.server, request)
    }

    fn ask_json(&self, method: &str, path: &str, content_type: &str, body: &Value) {
        let response =
            self.ask(request(method, path, "admintoken", content_type, object::json::to_vec(body)));
        assert!(response.code < 400, "{method} {path}: {response:?}");
    }

    /// Sends a row's request and returns `{status, headers, body}`.
    pub fn play(&mut self, row: &Row) -> Value {
        let recorded = &row.recorded()["request"];
        self.play_controllers();

        let path = self.filled(recorded["path"].str());
        let has_body = !(recorded["body"].is_null() && recorded["raw"].is_null());
        let body = match (&recorded["body"], &recorded["raw"]) {
            (Value::Null, Value::Null) => String::new(),
            (Value::Null, raw) => self.filled(raw.str()),
            (body, _) => self.filled(&row.body.clone().unwrap_or_else(|| object::json::to_string(body))),
        };
        let or =
            |text: &Value, default: &str| if text.is_null() { default.to_owned() } else { text.str().into() };

        let content_type = if has_body { or(&recorded["type"], "application/json") } else { String::new() };
        let user = or(&recorded["user"], "admintoken");
        let mut http = request(recorded["method"].str(), &path, &user, &content_type, body.into_bytes());
        http.headers.push(("accept".into(), or(&recorded["accept"], "application/json").into()));
        for (name, value) in recorded["headers"].entries() {
            let name = name.as_str().to_lowercase();
            http.headers.retain(|(other, _)| **other != *name);
            http.headers.push((name.into(), value.str().into()));
        }
        // The recorder used one connection per request and sent this header first.
        http.headers.insert(0, ("connection".into(), "close".into()));

        let response = self.ask(http);
        let mut headers = value!({});
        for name in ["allow", "content-type", "retry-after", "warning"] {
            if let Some((_, found)) = response.headers.iter().find(|(found, _)| *found == name) {
                headers.set(&[name], found);
            }
        }

        let answer = self.answer_of(response.body, recorded);
        for (name, pointer) in recorded["save"].entries() {
            let found = at_pointer(&answer, pointer.str()).str().to_owned();
            self.saved.insert(name.as_str().to_owned(), found);
        }
        let answer = if recorded["pick"].is_null() {
            answer
        } else {
            let picks = recorded["pick"].items().iter().map(Value::str);
            picks.map(|pick| (pick.into(), at_pointer(&answer, pick).clone())).collect()
        };

        value!({"status": u32::from(response.code), "headers": headers, "body": normalised(&answer, "")})
    }

    fn filled(&self, text: &str) -> String {
        self.saved
            .iter()
            .fold(text.to_owned(), |text, (name, saved)| text.replace(&format!("${{{name}}}"), saved))
    }

    /// Parses a response like the recorder: as JSON if possible, otherwise as text, and a watch as lines.
    fn answer_of(&self, body: HttpBody, recorded: &Value) -> Value {
        let parsed = |bytes: &[u8]| {
            object::json::parse(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).as_ref().into())
        };
        let lines = usize::try_from(recorded["lines"].int()).unwrap_or(0);
        match body {
            HttpBody::Watch(start, mut form) => self
                .watched(&start)
                .iter()
                .take(lines)
                .map(|event| parsed(&form.write(event, self.driver.now())))
                .collect(),
            body => {
                let bytes = body.into_bytes();
                let read = || bytes.split_inclusive(|byte| *byte == b'\n').take(lines).map(parsed).collect();
                if recorded["lines"].is_null() { parsed(&bytes) } else { read() }
            }
        }
    }

    /// Returns the events that a new watch sends immediately.
    fn watched(&self, start: &WatchStart) -> Vec<WatchEvent> {
        let snapshot = self.driver.snapshot();
        match start.from {
            WatchFrom::Now => Vec::new(),
            WatchFrom::After(revision) => {
                self.driver.with_store(|store| match store.events_after(revision) {
                    Ok(events) => events.filter_map(|event| start.filter.apply(event)).collect(),
                    Err(_) => vec![WatchEvent::expired(revision, store.compacted() + 1)],
                })
            }
            WatchFrom::Initial(at) => {
                assert!(!matches!(at, ReadAt::Exact(_)), "watches never begin with an exact state");
                let mut events: Vec<_> = start.filter.initial(&snapshot).collect();
                if start.initial_events_end {
                    events.push(start.filter.initial_events_end(snapshot.revision()));
                }
                events
            }
        }
    }

    /// Imitates what real controllers did between the recorded requests.
    fn play_controllers(&self) {
        let snapshot = self.driver.snapshot();
        for namespace in snapshot.list("namespaces", None).filter(|namespace| !namespace.is_deleting()) {
            if snapshot.get("serviceaccounts", namespace.name(), "default").is_none() {
                let path = format!("/api/v1/namespaces/{}/serviceaccounts", namespace.name());
                self.ask_json("POST", &path, "", &value!({"metadata": {"name": "default"}}));
            }
        }
        for quota in snapshot.list("resourcequotas", None).filter(|quota| quota["status"]["hard"].is_null()) {
            let used: Value =
                quota["spec"]["hard"].entries().map(|(name, _)| (name.clone(), "0".into())).collect();
            let path =
                format!("/api/v1/namespaces/{}/resourcequotas/{}/status", quota.namespace(), quota.name());
            let status = value!({"status": {"hard": quota["spec"]["hard"].clone(), "used": used}});
            self.ask_json("PATCH", &path, "application/merge-patch+json", &status);
        }
    }

    /// Compares a response with the recorded one. UIDs must map one to one across the whole recording.
    pub fn same(&mut self, ours: &Value, recorded: &Value) -> bool {
        if ours["status"] != recorded["status"] {
            return false;
        }
        if ours["headers"] != recorded["headers"] {
            return false;
        }
        self.same_value(&ours["body"], &normalised(&recorded["body"], ""))
    }

    fn same_value(&mut self, ours: &Value, real: &Value) -> bool {
        match (ours, real) {
            (Value::Map(a), Value::Map(b)) => {
                a.len() == b.len()
                    && a.iter().zip(b.iter()).all(|((ka, a), (kb, b))| ka == kb && self.same_value(a, b))
            }
            (Value::List(a), Value::List(b)) => {
                a.len() == b.len() && a.iter().zip(b.iter()).all(|(a, b)| self.same_value(a, b))
            }
            (Value::Str(a), Value::Str(b)) => self.same_text(a, b),
            _ => ours == real,
        }
    }

    fn same_text(&mut self, ours: &str, real: &str) -> bool {
        let ours = uids_apart(ours);
        let real = uids_apart(real);
        ours.len() == real.len()
            && ours.iter().zip(&real).all(|(a, b)| match (a, b) {
                (Part::Uid(a), Part::Uid(b)) => {
                    let there = format!("ours {a}");
                    let back = format!("real {b}");
                    self.pairs.entry(there.clone()).or_insert_with(|| back.clone()) == &back
                        && self.pairs.entry(back).or_insert_with(|| there.clone()) == &there
                }
                (a, b) => a == b,
            })
    }
}

fn request(method: &str, path: &str, token: &str, content_type: &str, body: Vec<u8>) -> HttpRequest {
    let mut headers = vec![
        ("user-agent".into(), "script/1.0".into()),
        ("authorization".into(), format!("Bearer {token}").into()),
    ];
    if !content_type.is_empty() {
        headers.push(("content-type".into(), content_type.into()));
    }
    HttpRequest { method: method.into(), target: path.into(), headers, body, certificate_user: None }
}

#[derive(Debug, PartialEq, Eq)]
enum Part {
    Text(String),
    Uid(String),
}

/// Splits a string at our UIDs and the recorded ones.
fn uids_apart(text: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut plain = String::new();
    let mut rest = text;
    while !rest.is_empty() {
        let uid = recorded_uid(rest).or_else(|| uuid(rest));
        let taken = match uid {
            Some(uid) => {
                parts.push(Part::Text(std::mem::take(&mut plain)));
                parts.push(Part::Uid(uid.to_owned()));
                uid.len()
            }
            None => {
                let first = rest.chars().next().map_or(1, char::len_utf8);
                plain.push_str(&rest[..first]);
                first
            }
        };
        rest = &rest[taken..];
    }
    parts.push(Part::Text(plain));
    parts
}

fn recorded_uid(text: &str) -> Option<&str> {
    let end = text.starts_with("<uid").then(|| text.find('>'))??;
    Some(&text[..=end])
}

fn uuid(text: &str) -> Option<&str> {
    let found = text.get(..36)?;
    let fits = |(at, byte): (usize, u8)| match at {
        8 | 13 | 18 | 23 => byte == b'-',
        _ => byte.is_ascii_hexdigit() && !byte.is_ascii_uppercase(),
    };
    found.bytes().enumerate().all(fits).then_some(found)
}

fn at_pointer<'a>(value: &'a Value, pointer: &str) -> &'a Value {
    let parts = pointer.split('/').filter(|part| !part.is_empty());
    parts.fold(value, |node, part| {
        let part = part.replace("~1", "/").replace("~0", "~");
        match (node, part.parse::<usize>()) {
            (Value::List(_), Ok(at)) => &node[at],
            _ => &node[part.as_str()],
        }
    })
}

/// Replaces what legitimately differs between two servers, by the rules of the recording.
pub fn normalised(value: &Value, key: &str) -> Value {
    match value {
        Value::Map(map) => {
            map.iter().map(|(key, field)| (key.clone(), normalised(field, key.as_str()))).collect()
        }
        Value::List(list) => {
            let mut items: Vec<Value> = list.iter().map(|item| normalised(item, key)).collect();
            // The entries are sorted by time in seconds, so their order depends on the speed of the run.
            if matches!(key, "managedFields" | "/metadata/managedFields") {
                items.sort_by_key(object::json::to_string);
            }
            items.into()
        }
        Value::Str(text) => match key {
            "resourceVersion" | "storageVersionHash" if !matches!(&**text, "" | "0") => "<rv>".into(),
            "serverAddress" => "<address>".into(),
            "clusterIP" | "clusterIPs" if !matches!(&**text, "" | "None") => "<ip>".into(),
            "continue" if !text.is_empty() => "<continue>".into(),
            _ => normalised_text(text).into(),
        },
        Value::Int(number) if matches!(key, "nodePort" | "healthCheckNodePort") && *number != 0 => {
            "<n>".into()
        }
        other => other.clone(),
    }
}

/// The name prefix of a token volume, followed by five random characters.
const TOKEN_VOLUME: &str = "kube-api-access-";

fn normalised_text(text: &str) -> String {
    if Time::parse(text).is_ok() {
        return "<time>".to_owned();
    }
    let mut text = text.to_owned();
    for before in ["current: ", "in record ("] {
        if let Some(at) = text.find(before) {
            let start = at + before.len();
            let digits = text[start..].bytes().take_while(u8::is_ascii_digit).count();
            let next = text[start + digits..].chars().next();
            // A UID may begin with digits.
            if digits > 0 && !next.is_some_and(|next| next == '-' || next.is_ascii_hexdigit()) {
                text.replace_range(start..start + digits, "<rv>");
            }
        }
    }
    let mut pieces = text.split(TOKEN_VOLUME);
    let mut named = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = piece.strip_prefix("<rand>").or_else(|| piece.get(5..)).unwrap_or_default();
        named.extend([TOKEN_VOLUME, "<rand>", rest]);
    }
    named
}
