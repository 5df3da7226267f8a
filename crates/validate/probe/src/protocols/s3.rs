//! S3-compatible object stores.
//!
//! `aws-sigv4` signs the requests. They are sent on the probe's own connection, because the SDK's S3 client would hide the
//! phases and retry failures.

mod credentials;

use super::http::{HttpClient, HttpResponse};
use super::{Protocol, Session, TEST_VALUE, random_suffix, scheme};
use crate::codes;
use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::result::{Phase, ProbeResult};
use crate::target::options::{OptionValue, option};
use crate::target::{Target, TlsMode};
use async_trait::async_trait;
use aws_credential_types::Credentials;
use aws_sigv4::http_request::{self as signing, SignableBody, SignableRequest, SigningSettings};
use host::url::{escape, unescape};
use http::{HeaderMap, Method};
use report::Outcome;
use report::duration::largest_unit;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

pub(super) static PROTOCOL: Protocol = Protocol {
    prefix: "",
    schemes: &[scheme("s3", TlsMode::Disabled).on_port(443)],
    proves: "the S3 bucket, or the prefix in the URL's path, can be listed; with write=true in the URL, the probe also writes and reads an object",
    query: "the key of an S3 object, and the probe returns the object's content",
    options: &[
        option(
            "endpoint",
            OptionValue::Text,
            "the server's URL, such as http://minio.shop:9000; without it, use s3://HOST:PORT/BUCKET, or s3://BUCKET for AWS",
        )
        .or(&["endpoint_url"]),
        option("region", OptionValue::Text, "the region for request signing (default: us-east-1)"),
        option("write", OptionValue::Flag, "true to write, read and delete a test object"),
        option("access_key_id", OptionValue::Text, "the access key ID, if the URL has no user"),
        option("session_token", OptionValue::Secret, "the session token of a temporary access key"),
        option("anonymous", OptionValue::Flag, "true to send requests without credentials"),
        option("imds", OptionValue::Flag, "true to allow credentials from the EC2 instance metadata service"),
    ],
    variables: &[
        ("AWS_ACCESS_KEY_ID", "access_key_id"),
        ("AWS_SECRET_ACCESS_KEY", "password"),
        ("AWS_SESSION_TOKEN", "session_token"),
        ("AWS_REGION", "region"),
        ("AWS_DEFAULT_REGION", "region"),
        ("AWS_ENDPOINT_URL_S3", "endpoint"),
        ("AWS_ENDPOINT_URL", "endpoint"),
        ("AWS_CA_BUNDLE", "sslrootcert"),
    ],
    needs_host: true,
    open: |context| Box::pin(open(context)),
};

/// Larger clock skew makes requests fail (`RequestTimeTooSkewed`). A third of it causes a warning.
const SKEW_MAX: Duration = Duration::from_mins(15);

struct S3Session {
    http: HttpClient,
    /// The percent-encoded URL path of the bucket.
    bucket: String,
    /// Empty, or ends with a slash.
    prefix: String,
    region: String,
    credentials: Option<Credentials>,
    may_write: bool,
    /// The `Date` and `Server` headers of the last response.
    date: Option<SystemTime>,
    server: String,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum S3Error {
    #[error("the S3 endpoint must be a URL that starts with http:// or https://")]
    InvalidEndpoint,
    #[error("the URL has no bucket; expected s3://HOST:PORT/BUCKET")]
    MissingBucket,
    #[error(
        "an access key needs both its ID (the URL's user or AWS_ACCESS_KEY_ID) and its secret (--password or AWS_SECRET_ACCESS_KEY)"
    )]
    IncompleteKey,
    #[error("cannot load AWS credentials: {}", credentials::causes(.0))]
    Credentials(aws_credential_types::provider::error::CredentialsError),
    #[error("the profile in AWS_PROFILE does not exist, or has no credentials")]
    UnknownProfile,
    #[error("the access key ID, session token or region has characters that an HTTP header does not allow")]
    Unsignable,
    #[error("the server returned HTTP {status}, but no S3 response; check the endpoint and the port")]
    NotS3 { status: u16 },
}

/// Returns the host to which an S3 probe connects, if its URL names one.
pub(crate) fn s3_host(target: &Target) -> Option<String> {
    if target.scheme.name != "s3" {
        return None;
    }

    let endpoint =
        if target.has_port { target.clone() } else { Target::parse(target.option("endpoint")?).ok()? };
    endpoint.hosts.first().map(|address| address.host.clone())
}

async fn open(context: &mut ProbeContext) -> Result<Box<dyn Session>, ProbeError> {
    let target = context.target.clone();
    let region = credentials::setting(&target, "region", "region").await.unwrap_or("us-east-1".to_owned());
    let mut bucket = target.first_host().host.as_str();
    let mut prefix = target.path.as_str();
    let endpoint = if target.has_port {
        (bucket, prefix) = prefix.split_once('/').unwrap_or((prefix, ""));
        let scheme = if target.tls_mode() == TlsMode::Disabled { "http" } else { "https" };
        format!("{scheme}://{}", target.first_host())
    } else {
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let configured = credentials::setting(&target, "endpoint", "endpoint_url").await;
        configured.unwrap_or(format!("https://s3.{region}.{domain}"))
    };
    let endpoint = Target::parse(&endpoint).ok().filter(|endpoint| endpoint.scheme.name.starts_with("http"));
    let endpoint = endpoint.ok_or(S3Error::InvalidEndpoint)?;
    if bucket.is_empty() {
        return Err(S3Error::MissingBucket.into());
    }
    let directory = |path: &str| path.split_terminator('/').flat_map(|part| [part, "/"]).collect::<String>();
    let bucket = format!("/{}{}", directory(&endpoint.path), escape(&unescape(bucket)));
    let prefix = directory(&unescape(prefix));
    context.target = Arc::new(target.at(endpoint));
    let http = HttpClient::open(context, false).await?;
    let credentials = context.phase(Phase::Login, credentials::load(&target, &region)).await?;
    let may_write = !target.is_untrusted || target.is_own_service;
    Ok(Box::new(S3Session {
        http,
        bucket,
        prefix,
        region,
        credentials,
        may_write,
        date: None,
        server: String::new(),
    }))
}

impl S3Session {
    /// Sends a request for `resource`, which follows the bucket in the URL.
    async fn send(&mut self, method: Method, resource: &str, body: &str) -> Result<HttpResponse, ProbeError> {
        let path = format!("{}{resource}", self.bucket);
        let headers = self.signature(&method, &path, body).ok_or(S3Error::Unsignable)?;
        let response = self.http.send(method, &path, &headers, body.to_owned().into()).await?;
        response.header("server").clone_into(&mut self.server);
        self.date = httpdate::parse_http_date(response.header("date")).ok();
        if response.status < 300 { Ok(response) } else { Err(self.server_error(&response)) }
    }

    /// Returns the signature headers, or no headers for anonymous access.
    fn signature(&self, method: &Method, path: &str, body: &str) -> Option<HeaderMap> {
        let Some(identity) = self.credentials.clone().map(Into::into) else { return Some(HeaderMap::new()) };
        let mut settings = SigningSettings::default();
        settings.percent_encoding_mode = signing::PercentEncodingMode::Single;
        settings.payload_checksum_kind = signing::PayloadChecksumKind::XAmzSha256;
        settings.uri_path_normalization_mode = signing::UriPathNormalizationMode::Disabled;
        let parameters = aws_sigv4::sign::v4::SigningParams::builder().identity(&identity).settings(settings);
        let parameters = parameters.region(&self.region).name("s3").time(SystemTime::now()).build().ok()?;
        let host = [("host", self.http.host())].into_iter();
        let body = SignableBody::Bytes(body.as_bytes());
        let request = SignableRequest::new(method.as_str(), path, host, body).ok()?;
        let (instructions, _) = signing::sign(request, &parameters.into()).ok()?.into_parts();
        instructions.headers().map(|(name, value)| name.parse().ok().zip(value.parse().ok())).collect()
    }

    /// Decodes an XML error response.
    fn server_error(&self, response: &HttpResponse) -> ProbeError {
        let text = String::from_utf8_lossy(&response.body);
        let element = |name: &str| Some(text.split_once(&format!("<{name}>"))?.1.split_once("</")?.0);
        let Some(name) = element("Code") else { return S3Error::NotS3 { status: response.status }.into() };
        let code = match name {
            "AccessDenied" | "InvalidAccessKeyId" | "SignatureDoesNotMatch" => Some(codes::SERVER_LOGIN),
            "ExpiredToken" | "InvalidToken" => Some(codes::SERVER_LOGIN),
            "RequestTimeTooSkewed" => Some(codes::SERVER_CLOCK),
            "SlowDown" | "ServiceUnavailable" => Some(codes::SERVER_NOT_READY),
            _ => None,
        };
        let mut message = format!("{name}: {}", element("Message").unwrap_or_default());
        let region = response.header("x-amz-bucket-region");
        if !region.is_empty() && region != self.region {
            message = format!("{message} (the bucket needs region={region})");
        } else if name == "AccessDenied" && self.credentials.is_none() {
            message += " (the request had no credentials)";
        }
        ProbeError::Server { code, message }
    }

    async fn list(&mut self) -> Result<String, ProbeError> {
        let resource = format!("?list-type=2&max-keys=1&prefix={}", escape(&self.prefix));
        let HttpResponse { status, body, .. } = self.send(Method::GET, &resource, "").await?;
        let is_listing = String::from_utf8_lossy(&body).contains("<ListBucketResult");
        if is_listing { Ok("listed".to_owned()) } else { Err(S3Error::NotS3 { status }.into()) }
    }

    async fn read(&mut self, key: &str) -> Result<String, ProbeError> {
        let response = self.send(Method::GET, &object_resource(key), "").await?;
        // Any web server can return a file. Only an object store returns a listing, or denies it with an S3 error.
        if response.header("x-amz-request-id").is_empty()
            && let Err(error @ ProbeError::S3(_)) = self.list().await
        {
            return Err(error);
        }
        Ok(String::from_utf8_lossy(&response.body).into_owned())
    }

    /// Writes a temporary object, reads it back and deletes it.
    async fn write(&mut self, result: &mut ProbeResult) -> Option<()> {
        let key = format!("{}.seaworthy-probe-{}", self.prefix, random_suffix());
        let resource = object_resource(&key);
        let mut report = |verb: &str, error: ProbeError| {
            let title = format!("cannot {verb} the test object {key}: {error}");
            result.add_finding(error.code().unwrap_or(codes::SERVER_ANSWER), title);
        };
        self.send(Method::PUT, &resource, TEST_VALUE).await.map_err(|error| report("write", error)).ok()?;
        let read = self.send(Method::GET, &resource, "").await.map_err(|error| report("read", error));
        self.send(Method::DELETE, &resource, "").await.map_or_else(|error| report("delete", error), drop);
        if read.ok()?.body == TEST_VALUE.as_bytes() {
            result.add_fact("test object written and read back");
        } else {
            let title = "the test object had different content when it was read back";
            result.add_finding(codes::SERVER_DISK, title);
        }
        Some(())
    }
}

fn object_resource(key: &str) -> String {
    key.split('/').flat_map(|segment| ["/".to_owned(), escape(segment)]).collect()
}

#[async_trait]
impl Session for S3Session {
    async fn query(&mut self, query: &str) -> Result<String, ProbeError> {
        if query.is_empty() { self.list().await } else { self.read(query).await }
    }

    async fn examine(&mut self, context: &mut ProbeContext) -> Result<(), ProbeError> {
        let result = &mut context.result;
        result.facts.extend(Some(self.server.clone()).filter(|server| !server.is_empty()));
        let skew = self.date.map(|date| date.elapsed().unwrap_or_else(|ahead| ahead.duration()));
        if let Some(skew) = skew.filter(|skew| *skew > SKEW_MAX / 3) {
            let outcome = if skew > SKEW_MAX { Outcome::Fail } else { Outcome::Warn };
            let title = format!("the server's clock differs from the local clock by {}", largest_unit(skew));
            result.add_finding_as(codes::SERVER_CLOCK, outcome, title);
        }
        match context.target.flag("write") {
            Some(true) if !self.may_write => {
                result.add_unknown("nothing was written, because a Service annotation can use write=true only for its own Service");
            }
            Some(true) if result.failed.is_some() => result.add_fact("nothing written, as the query failed"),
            Some(true) => self.write(result).await.unwrap_or_default(),
            _ => {}
        }
        // <https://min.io/docs/minio/linux/operations/monitoring/healthcheck-probe.html>
        if self.server.starts_with("MinIO") && self.http.get("/minio/health/cluster").await?.status == 503 {
            result.add_finding(codes::SERVER_MEMBERS, "the MinIO cluster has no write quorum");
        }
        Ok(())
    }

    /// A long load test opens a new session before temporary credentials expire.
    fn is_open(&self) -> bool {
        let expiry = self.credentials.as_ref().and_then(Credentials::expiry);
        expiry.is_none_or(|expiry| expiry > SystemTime::now() + Duration::from_mins(1))
    }
}
