//! Interfaces described by OpenAPI 3: whether they keep to what they promise, and to what clients were written for.

mod contract;
mod schema;

use super::http::{Http, path};
use super::{Answering, Protocol, Session};
use crate::context::Ask;
use crate::error::Fault;
use crate::format::counted;
use crate::result::Seen;
use crate::target::Target;
use object::{Value, json, yaml};
use std::sync::Arc;

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "openapi:",
    schemes: &[],
    proves: "an interface answers as its OpenAPI document says, and that breaks with no earlier one (--contract)",
    question: "a place in the document, such as /info/version",
    options: &[],
    password_variable: "",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

/// How many requests are tried out: those that only read, and need nothing that the document does not give.
const REQUESTS_MAX: usize = 20;
/// How many breaks with a contract are told one by one.
const BREAKS_MAX: usize = 10;

struct Interface {
    http: Http,
    target: Arc<Target>,
    document: Value,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let (http, target) = (Http::open(ask, true).await?, ask.target.clone());
    Ok(Box::new(Interface { http, target, document: Value::Null }))
}

/// Reads an OpenAPI document, in JSON or YAML.
///
/// # Errors
/// When it is none.
pub(crate) fn read(text: &[u8]) -> Result<Value, String> {
    let parsed = json::parse(text).or_else(|_| {
        let text = std::str::from_utf8(text).map_err(|error| error.to_string())?;
        yaml::parse(text).map_err(|error| error.to_string())
    })?;
    let version = parsed["openapi"].as_str().unwrap_or_default();
    if !version.starts_with("3.") {
        return Err("it is no OpenAPI document of version 3".to_owned());
    }
    Ok(parsed)
}

impl Interface {
    async fn fetch(&mut self, question: &str) -> Result<String, Fault> {
        let reply = self.http.get(&path(&self.target)).await?;
        reply.check(&self.target)?;
        self.document = read(&reply.body).map_err(Fault::new)?;
        let place = if question.is_empty() { "/info/version" } else { question };
        let found = self
            .document
            .pointer(place)
            .ok_or_else(|| Fault::new(format!("the document has nothing at {place}")))?;
        Ok(found.as_str().map_or_else(|| found.to_string(), str::to_owned))
    }

    async fn judge(&mut self, ask: &mut Ask) -> Result<(), Fault> {
        let seen = &mut ask.seen;
        let info = &self.document["info"];
        seen.learn(format!("{} {}", info["title"].str(), info["version"].str()).trim().to_owned());
        if let Some(contract) = &self.target.contract {
            let breaks = contract::breaks(contract, &self.document);
            for broken in breaks.iter().take(BREAKS_MAX) {
                seen.find("SERVER_CONTRACT", broken.clone());
            }
            match breaks.len().saturating_sub(BREAKS_MAX) {
                0 if breaks.is_empty() => seen.learn("it breaks with nothing of the contract"),
                0 => {}
                more => seen.find("SERVER_CONTRACT", format!("{} more", counted(more as u64, "break"))),
            }
        }
        let mut tried = 0;
        for (way, operation) in readable(&self.document).into_iter().take(REQUESTS_MAX) {
            tried += 1;
            self.try_out(&way, &operation, seen).await?;
        }
        seen.learn(format!("{} tried out", counted(tried, "request")));
        Ok(())
    }

    /// Sends a request that only reads, and compares the answer with what the document says of it.
    async fn try_out(&mut self, way: &str, operation: &Value, seen: &mut Seen) -> Result<(), Fault> {
        // Never to another host: the document may name one that is not meant.
        let reply = self.http.get(&format!("{}{way}", base(&self.document))).await?;
        let status = reply.status.to_string();
        let class = format!("{}XX", &status[..1]);
        let responses = &operation["responses"];
        let response = [status.as_str(), &class, "default"]
            .into_iter()
            .map(|key| &responses[key])
            .find(|r| !r.is_null());
        let Some(response) = response else {
            // Who shows no papers is stopped everywhere, documented or not.
            if !matches!(reply.status, 401 | 403) {
                seen.find(
                    "SERVER_CONTRACT",
                    format!("GET {way} answers {status}, of which its document knows nothing"),
                );
            }
            return Ok(());
        };
        let content = &contract::resolve(&self.document, response)["content"];
        let media = reply.header("content-type").split(';').next().unwrap_or_default().trim().to_owned();
        let kinds: Vec<&str> = contract::entries(content).map(|(kind, _)| kind).collect();
        if kinds.is_empty() {
            return Ok(());
        }
        if !kinds.iter().any(|kind| kind.eq_ignore_ascii_case(&media) || kind.contains('*')) {
            let title = format!("GET {way} answers in {media:?}, and must in {}", kinds.join(" or "));
            seen.find("SERVER_CONTRACT", title);
        } else if media.ends_with("json") {
            let body = json::parse(&reply.body);
            let schema = &content[&*media]["schema"];
            let wrong = body.map_or_else(
                |error| Some(format!("is no JSON: {error}")),
                |body| schema::flaw(&self.document, schema, &body),
            );
            if let Some(wrong) = wrong {
                seen.find("SERVER_CONTRACT", format!("GET {way}: the answer {wrong}"));
            }
        }
        Ok(())
    }
}

/// Gives the path under which all others lie.
fn base(document: &Value) -> String {
    let url = document["servers"].items().first().map_or("", |server| server["url"].str());
    let path = match url.split_once("://") {
        Some((_, rest)) => rest.find('/').map_or("", |at| &rest[at..]),
        None => url,
    };
    // A path with a variable in it is left to who knows its values.
    if path.contains('{') { String::new() } else { path.trim_end_matches('/').to_owned() }
}

/// Gives the requests that only read, with the examples of the document in their places.
fn readable(document: &Value) -> Vec<(String, Value)> {
    let request = |(path, item): (&str, &Value)| {
        let operation = &item["get"];
        if operation.is_null() {
            return None;
        }
        let (mut way, mut search) = (path.to_owned(), Vec::new());
        for parameter in item["parameters"].items().iter().chain(operation["parameters"].items()) {
            let parameter = contract::resolve(document, parameter);
            let schema = contract::resolve(document, &parameter["schema"]);
            let named = [&parameter["example"], &schema["example"], &schema["default"]];
            let value = named.into_iter().find(|value| !value.is_null());
            let text = value.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            let name = parameter["name"].str();
            match (parameter["in"].str(), text) {
                ("path", text) => way = way.replace(&format!("{{{name}}}"), &source::escape(&text?)),
                ("query", Some(text)) if parameter["required"] == true => {
                    search.push(format!("{}={}", source::escape(name), source::escape(&text)));
                }
                _ if parameter["required"] == true => return None,
                _ => {}
            }
        }
        let search = if search.is_empty() { String::new() } else { format!("?{}", search.join("&")) };
        Some((way + &search, operation.clone()))
    };
    contract::entries(&document["paths"]).filter_map(request).collect()
}

impl Session for Interface {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(self.fetch(question))
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        Box::pin(self.judge(ask))
    }
}
