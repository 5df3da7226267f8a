//! Object stores that speak S3, with requests signed by version 4:
//! <https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html>.

use super::http::{Http, Reply};
use super::{Answering, Protocol, Session, scheme};
use crate::context::Ask;
use crate::error::Fault;
use crate::format::span;
use crate::result::Seen;
use crate::target::{Encryption, Target};
use http::Method;
use http::header::{DATE, HeaderMap, HeaderValue, SERVER};
use hyper::body::Bytes;
use object::Time;
use redact::Secret;
use report::Outcome;
use ring::digest::{SHA256, digest};
use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};
use source::{clock, escape};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("s3", 443, Encryption::Never)],
    proves: "a bucket can be read; with write=true, that an object comes back as it was written",
    question: "an object, whose text is the answer",
    options: &[
        (
            "endpoint",
            "the server, such as http://minio.shop:9000; without it the host is one if it has a port, else a bucket of AWS",
        ),
        ("region", "us-east-1 unless it is given"),
        ("tls", "true: the host with a port is spoken to over TLS"),
        ("write", "true: an object is written, read and deleted"),
    ],
    password_variable: "AWS_SECRET_ACCESS_KEY",
    needs_host: true,
    open: |ask| Box::pin(open(ask)),
};

/// Clocks that differ by more make requests fail (`RequestTimeTooSkewed`); by a third of that, it is time to look.
const SKEW_MAX: Duration = Duration::from_mins(15);

struct Store {
    http: Http,
    host: String,
    bucket: String,
    region: String,
    user: String,
    password: Option<Secret>,
    date: Option<Time>,
    server: String,
}

async fn open(ask: &mut Ask) -> Result<Box<dyn Session>, Fault> {
    let asked = ask.target.clone();
    let region = asked.option("region").unwrap_or_else(|| "us-east-1".to_owned());
    let site = |address: &str| {
        let site = Target::parse(address).ok().filter(|site| site.scheme.name.starts_with("http"));
        let site = site.ok_or_else(|| {
            Fault::new(format!("the endpoint {address:?} does not begin with http:// or https://"))
        });
        site.map(|site| asked.at(site))
    };
    let bucket_in_path = || asked.path.split('/').next().unwrap_or_default().to_owned();
    let (site, bucket) = match asked.option("endpoint") {
        Some(endpoint) => (site(&endpoint)?, asked.place().host.clone()),
        None if asked.has_port => {
            let scheme = if asked.encryption()? == Encryption::Never { "http" } else { "https" };
            (site(&format!("{scheme}://{}", asked.place()))?, bucket_in_path())
        }
        None => (site(&format!("https://s3.{region}.amazonaws.com"))?, asked.place().host.clone()),
    };
    if bucket.is_empty() {
        return Err(Fault::new("the address names no bucket: s3://HOST:PORT/BUCKET"));
    }
    ask.target = Arc::new(site);
    let http = Http::open(ask, false).await?;
    let (user, password) = (asked.user.clone(), asked.password.clone());
    let host = http.host().to_owned();
    Ok(Box::new(Store { http, host, bucket, region, user, password, date: None, server: String::new() }))
}

impl Store {
    async fn send(&mut self, method: Method, key: &str, search: &str, body: &[u8]) -> Result<Reply, Fault> {
        let path =
            format!("/{}/{}", escape(&self.bucket), key.split('/').map(escape).collect::<Vec<_>>().join("/"));
        let path = path.trim_end_matches('/');
        let headers = self.signed(&method, path, search, body)?;
        let whole = if search.is_empty() { path.to_owned() } else { format!("{path}?{search}") };
        let reply = self.http.send(method, &whole, &headers, Bytes::copy_from_slice(body)).await?;
        self.server = reply.header(SERVER.as_str()).to_owned();
        let date = httpdate::parse_http_date(reply.header(DATE.as_str())).ok();
        let since = date.and_then(|date| date.duration_since(UNIX_EPOCH).ok());
        self.date = since.and_then(|since| i64::try_from(since.as_secs()).ok()).map(Time::from_unix_seconds);
        if reply.status < 300 { Ok(reply) } else { Err(refusal(&reply)) }
    }

    /// Gives the headers that prove who asks; none for who has no key.
    fn signed(&self, method: &Method, path: &str, search: &str, body: &[u8]) -> Result<HeaderMap, Fault> {
        let Some(password) = &self.password else { return Ok(HeaderMap::new()) };
        let time: String = clock().rfc3339().chars().filter(|letter| !"-:".contains(*letter)).collect();
        let body = hex(digest(&SHA256, body).as_ref());
        let names = "host;x-amz-content-sha256;x-amz-date";
        let asked = format!(
            "{method}\n{path}\n{search}\nhost:{}\nx-amz-content-sha256:{body}\nx-amz-date:{time}\n\n{names}\n{body}",
            self.host
        );
        let scope = format!("{}/{}/s3/aws4_request", &time[..8], self.region);
        let text =
            format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", hex(digest(&SHA256, asked.as_bytes()).as_ref()));
        let mac = |key: &[u8], text: &str| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
        };
        let first = format!("AWS4{}", password.expose()).into_bytes();
        let key = scope.split('/').fold(first, |key, part| mac(&key, part));
        let said = format!(
            "AWS4-HMAC-SHA256 Credential={}/{scope},SignedHeaders={names},Signature={}",
            self.user,
            hex(&mac(&key, &text))
        );
        let mut headers = HeaderMap::new();
        for (name, value) in [("x-amz-content-sha256", body), ("x-amz-date", time), ("authorization", said)] {
            let value = HeaderValue::from_str(&value);
            headers.insert(name, value.map_err(|_| Fault::new("the key's name is none that HTTP can send"))?);
        }
        Ok(headers)
    }

    /// Writes an object of our own, reads it and deletes it.
    async fn write(&mut self, seen: &mut Seen) -> Result<(), Fault> {
        let mut random = [0; 32];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        let text = hex(&random);
        let key = format!(".seaworthy-probe-{}", &text[..16]);
        self.send(Method::PUT, &key, "", text.as_bytes()).await?;
        let read = self.send(Method::GET, &key, "", &[]).await;
        let gone = self.send(Method::DELETE, &key, "", &[]).await;
        if read?.body == text.as_bytes() {
            seen.learn("an object came back as it was written");
        } else {
            seen.find("SERVER_DISK", "an object came back otherwise than it was written");
        }
        gone.map(drop)
            .map_err(|fault| Fault::new(format!("the object {key} could not be deleted: {}", fault.reason)))
    }

    async fn judge(&mut self, ask: &mut Ask) -> Result<(), Fault> {
        if !self.server.is_empty() {
            ask.seen.learn(self.server.clone());
        }
        if let Some(date) = self.date {
            let now = clock();
            let apart = now.since(date).max(date.since(now));
            let outcome = if apart > SKEW_MAX { Outcome::Fail } else { Outcome::Warn };
            if apart > SKEW_MAX / 3 {
                ask.seen.find_as("SERVER_CLOCK", outcome, format!("both clocks are {} apart", span(apart)));
            }
        }
        if ask.target.option("write").is_some_and(|wish| wish == "true") {
            self.write(&mut ask.seen).await?;
        }
        if self.server.starts_with("MinIO") {
            // <https://min.io/docs/minio/linux/operations/monitoring/healthcheck-probe.html>
            let health = self.http.get("/minio/health/cluster").await?;
            if health.status == 503 {
                ask.seen.find("SERVER_MEMBERS", "it has no quorum for writes");
            }
        }
        Ok(())
    }
}

impl Session for Store {
    fn query<'a>(&'a mut self, question: &'a str) -> Answering<'a, String> {
        Box::pin(async move {
            if question.is_empty() {
                self.send(Method::GET, "", "list-type=2&max-keys=1", &[]).await?;
                return Ok("listed".to_owned());
            }
            let reply = self.send(Method::GET, question, "", &[]).await?;
            Ok(String::from_utf8_lossy(&reply.body).into_owned())
        })
    }

    fn examine<'a>(&'a mut self, ask: &'a mut Ask) -> Answering<'a, ()> {
        Box::pin(self.judge(ask))
    }
}

/// Reads why a store refuses something, which it says in XML.
fn refusal(reply: &Reply) -> Fault {
    let text = String::from_utf8_lossy(&reply.body);
    let part = |name: &str| {
        let after = text.split_once(&format!("<{name}>"))?.1;
        Some(after.split_once("</")?.0.to_owned())
    };
    let (name, message) = (part("Code").unwrap_or_default(), part("Message").unwrap_or_default());
    let code = match name.as_str() {
        "AccessDenied" | "InvalidAccessKeyId" | "SignatureDoesNotMatch" => "SERVER_LOGIN",
        "RequestTimeTooSkewed" => "SERVER_CLOCK",
        "SlowDown" | "ServiceUnavailable" => "SERVER_NOT_READY",
        _ => "",
    };
    let said =
        if name.is_empty() { format!("it answers {}", reply.status) } else { format!("{name}: {message}") };
    Fault::of(code, said)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
