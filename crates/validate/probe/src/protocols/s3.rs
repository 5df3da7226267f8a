//! S3-compatible object stores, with Signature Version 4:
//! <https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html>.

use super::http::{HttpClient, HttpResponse};
use super::{ProbeFuture, Protocol, Session, scheme};
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::ProbeResult;
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use host::clock;
use host::url::escape;
use http::Method;
use http::header::{DATE, HeaderMap, HeaderValue, SERVER};
use hyper::body::Bytes;
use object::Time;
use redact::Secret;
use report::duration::largest_unit;
use report::{Code, Outcome};
use ring::digest::{SHA256, digest};
use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("s3", 443, TlsMode::Disabled)],
    proves: "the S3 bucket can be listed; with write=true in the URL, the probe also writes and reads an object",
    query: "the key of an S3 object, and the probe returns the object's content",
    options: &[
        option(
            "endpoint",
            OptionValue::Text,
            "the server's URL, such as http://minio.shop:9000; without it, use s3://HOST:PORT/BUCKET, or s3://BUCKET for AWS",
        ),
        option("region", OptionValue::Text, "the region for request signing (default: us-east-1)"),
        option("write", OptionValue::Flag, "true to write, read and delete a test object"),
    ],
    variables: &[("AWS_SECRET_ACCESS_KEY", "password")],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// Larger clock skew makes requests fail (`RequestTimeTooSkewed`). A third of it causes a warning.
const SKEW_MAX: Duration = Duration::from_mins(15);

struct S3Session {
    http: HttpClient,
    host: String,
    bucket: String,
    region: String,
    user: String,
    password: Option<Secret>,
    date: Option<Time>,
    server: String,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum S3Error {
    #[error("the endpoint {endpoint:?} must start with http:// or https://")]
    InvalidEndpoint { endpoint: String },
    #[error("the URL has no bucket; expected s3://HOST:PORT/BUCKET")]
    MissingBucket,
    #[error("the access key ID contains characters that are not allowed in an HTTP header")]
    InvalidAccessKey,
    #[error("the server returned HTTP {status}")]
    Status { status: u16 },
    #[error("cannot delete the test object {key}: {source}")]
    CleanupFailed { key: String, source: Box<ProbeError> },
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let original = context.target.clone();
    let region = original.option("region").map(str::to_owned).unwrap_or_else(|| "us-east-1".to_owned());
    let site = |address: &str| {
        let site = Target::parse(address).ok().filter(|site| site.scheme.name.starts_with("http"));
        let site = site.ok_or_else(|| S3Error::InvalidEndpoint { endpoint: address.to_owned() });
        site.map(|site| original.at(site))
    };
    let bucket_in_path = || original.path.split('/').next().unwrap_or_default().to_owned();
    let (site, bucket) = match original.option("endpoint") {
        Some(endpoint) => (site(&endpoint)?, original.first_host().host.clone()),
        None if original.has_port => {
            let scheme = if original.tls_mode() == TlsMode::Disabled { "http" } else { "https" };
            (site(&format!("{scheme}://{}", original.first_host()))?, bucket_in_path())
        }
        None => (site(&format!("https://s3.{region}.amazonaws.com"))?, original.first_host().host.clone()),
    };
    if bucket.is_empty() {
        return Err(S3Error::MissingBucket.into());
    }
    context.target = Arc::new(site);
    let http = HttpClient::open(context, false).await?;
    let (user, password) = (original.user.clone(), original.password.clone());
    let host = http.host().to_owned();
    Ok(Box::new(S3Session { http, host, bucket, region, user, password, date: None, server: String::new() }))
}

impl S3Session {
    async fn send(
        &mut self,
        method: Method,
        key: &str,
        url_query: &str,
        body: &[u8],
    ) -> Result<HttpResponse, ProbeError> {
        let path =
            format!("/{}/{}", escape(&self.bucket), key.split('/').map(escape).collect::<Vec<_>>().join("/"));
        let path = path.trim_end_matches('/');
        let headers = self.signed(&method, path, url_query, body)?;
        let whole = if url_query.is_empty() { path.to_owned() } else { format!("{path}?{url_query}") };
        let reply = self.http.send(method, &whole, &headers, Bytes::copy_from_slice(body)).await?;
        self.server = reply.header(SERVER.as_str()).to_owned();
        let date = httpdate::parse_http_date(reply.header(DATE.as_str())).ok();
        let since = date.and_then(|date| date.duration_since(UNIX_EPOCH).ok());
        self.date = since.and_then(|since| i64::try_from(since.as_secs()).ok()).map(Time::from_unix_seconds);
        if reply.status < 300 { Ok(reply) } else { Err(server_error(&reply)) }
    }

    /// Returns the signature headers, or no headers for anonymous access.
    fn signed(
        &self,
        method: &Method,
        path: &str,
        url_query: &str,
        body: &[u8],
    ) -> Result<HeaderMap, ProbeError> {
        let Some(password) = &self.password else { return Ok(HeaderMap::new()) };
        let time: String =
            clock::now().rfc3339().chars().filter(|character| !"-:".contains(*character)).collect();
        let body = hex(digest(&SHA256, body).as_ref());
        let names = "host;x-amz-content-sha256;x-amz-date";
        let canonical = format!(
            "{method}\n{path}\n{url_query}\nhost:{}\nx-amz-content-sha256:{body}\nx-amz-date:{time}\n\n{names}\n{body}",
            self.host
        );
        let scope = format!("{}/{}/s3/aws4_request", &time[..8], self.region);
        let text = format!(
            "AWS4-HMAC-SHA256\n{time}\n{scope}\n{}",
            hex(digest(&SHA256, canonical.as_bytes()).as_ref())
        );
        let mac = |key: &[u8], text: &str| {
            hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
        };
        let first = format!("AWS4{}", password.expose()).into_bytes();
        let key = scope.split('/').fold(first, |key, part| mac(&key, part));
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential={}/{scope},SignedHeaders={names},Signature={}",
            self.user,
            hex(&mac(&key, &text))
        );
        let mut headers = HeaderMap::new();
        for (name, value) in
            [("x-amz-content-sha256", body), ("x-amz-date", time), ("authorization", authorization)]
        {
            let value = HeaderValue::from_str(&value);
            headers.insert(name, value.map_err(|_| S3Error::InvalidAccessKey)?);
        }
        Ok(headers)
    }

    /// Writes a temporary object, reads it back and deletes it.
    async fn write(&mut self, result: &mut ProbeResult) -> Result<(), ProbeError> {
        let mut random = [0; 32];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        let text = hex(&random);
        let key = format!(".seaworthy-probe-{}", &text[..16]);
        self.send(Method::PUT, &key, "", text.as_bytes()).await?;
        let read = self.send(Method::GET, &key, "", &[]).await;
        let gone = self.send(Method::DELETE, &key, "", &[]).await;
        if read?.body == text.as_bytes() {
            result.add_fact("test object written and read back");
        } else {
            result.add_finding(
                Code::SERVER_DISK,
                "the test object had different content when it was read back",
            );
        }
        gone.map(drop).map_err(|error| S3Error::CleanupFailed { key, source: Box::new(error) }.into())
    }

    async fn inspect(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        if !self.server.is_empty() {
            context.result.add_fact(self.server.clone());
        }
        if let Some(date) = self.date {
            let now = clock::now();
            let apart = now.since(date).max(date.since(now));
            let outcome = if apart > SKEW_MAX { Outcome::Fail } else { Outcome::Warn };
            if apart > SKEW_MAX / 3 {
                context.result.add_finding_as(
                    Code::SERVER_CLOCK,
                    outcome,
                    format!("the server's clock differs from the local clock by {}", largest_unit(apart)),
                );
            }
        }
        if context.target.option("write").is_some_and(|requested| requested == "true") {
            self.write(&mut context.result).await?;
        }
        if self.server.starts_with("MinIO") {
            // <https://min.io/docs/minio/linux/operations/monitoring/healthcheck-probe.html>
            let health = self.http.get("/minio/health/cluster").await?;
            if health.status == 503 {
                context.result.add_finding(Code::SERVER_MEMBERS, "the MinIO cluster has no write quorum");
            }
        }
        Ok(())
    }
}

impl Session for S3Session {
    fn query<'a>(&'a mut self, query: &'a str) -> ProbeFuture<'a, String> {
        Box::pin(async move {
            if query.is_empty() {
                self.send(Method::GET, "", "list-type=2&max-keys=1", &[]).await?;
                return Ok("listed".to_owned());
            }
            let reply = self.send(Method::GET, query, "", &[]).await?;
            Ok(String::from_utf8_lossy(&reply.body).into_owned())
        })
    }

    fn examine<'a>(&'a mut self, context: &'a mut ProbeContext) -> ProbeFuture<'a, ()> {
        Box::pin(self.inspect(context))
    }
}

/// Decodes an XML error response.
fn server_error(reply: &HttpResponse) -> ProbeError {
    let text = String::from_utf8_lossy(&reply.body);
    let part = |name: &str| {
        let after = text.split_once(&format!("<{name}>"))?.1;
        Some(after.split_once("</")?.0.to_owned())
    };
    let (name, message) = (part("Code").unwrap_or_default(), part("Message").unwrap_or_default());
    let code = match name.as_str() {
        "AccessDenied" | "InvalidAccessKeyId" | "SignatureDoesNotMatch" => Some(Code::SERVER_LOGIN),
        "RequestTimeTooSkewed" => Some(Code::SERVER_CLOCK),
        "SlowDown" | "ServiceUnavailable" => Some(Code::SERVER_NOT_READY),
        _ => None,
    };
    if name.is_empty() {
        return S3Error::Status { status: reply.status }.into();
    }
    ProbeError::Server { code, message: format!("{name}: {message}") }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
