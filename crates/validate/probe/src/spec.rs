//! Probes as users specify them: on the command line, in a file, or in the annotations of a Service.

mod http;

pub use self::http::{HttpSpec, HttpSpecError};

use self::http::{scalar, split_reference};
use crate::expected::Expected;
use crate::protocols::ContractError;
use crate::target::http::PathMatch;
use crate::target::{HostPort, Target, TargetError};
use document::{Document, Node, Read};
use host::tls::ClientCertificate;
use object::{ObjectExt, Value, value, yaml};
use redact::Secret;
use std::cell::RefCell;
use std::fmt;
use std::path::{Path, PathBuf};

/// The prefix of the Service annotations.
const ANNOTATION: &str = "probe.seaworthy.dev/";
/// The `kind` of a file of probes.
const KIND: &str = "Probes";
/// The name of the file that [`ProbeSpec::export`] writes.
pub const EXPORT_FILE: &str = "probes.yaml";

/// Returns the content that a [`SecretRef`] refers to.
pub type SecretResolver<'a> = &'a dyn Fn(&SecretRef) -> Result<Vec<u8>, ResolveError>;

/// The error of a `SecretResolver`, which the caller supplies.
pub type ResolveError = Box<dyn std::error::Error + Send + Sync>;

const ANNOTATION_KEYS: [&str; 10] = [
    "url",
    "password",
    "ca",
    "query",
    "expect",
    "expect-regex",
    "expect-status",
    "headers",
    "http-version",
    "follow-redirects",
];

/// The reason why a [`ProbeSpec`] cannot be used. No message contains a password.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    #[error(transparent)]
    InvalidUrl(#[from] TargetError),
    #[error(
        "a password must be passed as env:NAME (an environment variable), file:PATH (a file) or secret:NAMESPACE/NAME/KEY (a Secret)"
    )]
    LiteralPassword,
    #[error("{server}: the URL contains a password, which would be visible in process lists and logs")]
    PasswordInUrl { server: String },
    #[error("invalid Secret reference {text:?}; expected secret:NAMESPACE/NAME/KEY")]
    InvalidSecretRef { text: String },
    #[error("{reference} is not valid UTF-8")]
    NotUtf8 { reference: SecretRef },
    /// Has no source, because any part of an invalid URL may be the password.
    #[error(
        "{reference} does not contain a valid URL: expected PROTOCOL://USER:PASSWORD@HOST:PORT/PATH \
         with a URL-encoded password; to list the protocols, run `seaworthy probe --list`"
    )]
    InvalidSecretUrl { reference: SecretRef },
    #[error("{reference}: {message}")]
    InvalidSecretOption { reference: SecretRef, message: String },
    #[error("{server}: option {option}: {source}")]
    UnreadableOption { server: String, option: &'static str, source: ResolveError },
    #[error("{server}: a Service annotation cannot refer to a local file or socket")]
    LocalPathInAnnotation { server: String },
    #[error("{server}: a client certificate needs both the certificate (`cert`) and the private key (`key`)")]
    IncompleteKeyPair { server: String },
    #[error("{server}: {source}")]
    InvalidConnectTo { server: String, source: TargetError },
    #[error("{server}: {source}")]
    Http { server: String, source: HttpSpecError },
    #[error("{server}: a probe can have an expected response or a regular expression, but not both")]
    TwoExpectations { server: String },
    #[error("{server}: the expected pattern is empty, so every response would match")]
    EmptyPattern { server: String },
    #[error("{server}: invalid regular expression: {source}")]
    InvalidRegex { server: String, source: regex::Error },
    #[error("the annotation {ANNOTATION}{key} must be \"true\" or \"false\"")]
    InvalidSwitch { key: String },
    #[error("{reference}: {source}")]
    InvalidContract { reference: SecretRef, source: Box<ContractError> },
    #[error(
        "a `probe.seaworthy.dev` annotation can use only a Secret in the Service's namespace; write secret:NAME/KEY, without a namespace"
    )]
    NonLocalSecret,
    #[error("{}", document::unknown("annotation", .key, &ANNOTATION_KEYS))]
    UnknownAnnotation { key: String },
}

/// A reference to a value that is too sensitive or too long to write inline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretRef {
    /// An environment variable.
    Variable(String),
    /// A file path.
    File(String),
    /// A key of a Secret in the cluster.
    Secret { namespace: String, name: String, key: String },
}

impl SecretRef {
    /// Parses `env:NAME`, `file:PATH` or `secret:NAMESPACE/NAME/KEY`.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, reference) = text.split_once(':')?;
        match (kind, &reference.split('/').collect::<Vec<_>>()[..]) {
            ("env", _) => Some(Self::Variable(reference.to_owned())),
            ("file", _) => Some(Self::File(reference.to_owned())),
            ("secret", [namespace, name, key]) => Some(Self::secret(namespace, name, key)),
            _ => None,
        }
    }

    /// Parses a reference to a password. The error omits the text, which may be the password itself.
    pub fn parse_password(text: &str) -> Result<Self, SpecError> {
        Self::parse(text).ok_or(SpecError::LiteralPassword)
    }

    /// Parses a reference, treating any other text as a file path.
    pub fn parse_file(text: &str) -> Self {
        Self::parse(text).unwrap_or_else(|| Self::File(text.to_owned()))
    }

    fn secret(namespace: &str, name: &str, key: &str) -> Self {
        let [namespace, name, key] = [namespace, name, key].map(str::to_owned);
        Self::Secret { namespace, name, key }
    }
}

impl fmt::Display for SecretRef {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Variable(name) => write!(out, "env:{name}"),
            Self::File(path) => write!(out, "file:{path}"),
            Self::Secret { namespace, name, key } => write!(out, "secret:{namespace}/{name}/{key}"),
        }
    }
}

/// The specification of a probe, before its references are resolved.
#[derive(Clone, Debug, Default)]
pub struct ProbeSpec {
    /// The URL, or a [`SecretRef`] to it.
    pub url: String,
    pub password: Option<SecretRef>,
    pub query: Option<String>,
    /// The expected response; see [`Expected::parse`].
    pub expect: Option<String>,
    /// A regular expression that the response must match.
    pub expect_regex: Option<String>,
    pub http: HttpSpec,
    /// The host to connect to instead of the one in the URL.
    pub connect_to: Option<String>,
    /// The CA certificates that verify the server.
    pub ca: Option<SecretRef>,
    /// The client certificate.
    pub cert: Option<SecretRef>,
    /// The client certificate's private key.
    pub key: Option<SecretRef>,
    /// The OpenAPI document with which the API must stay compatible.
    pub contract: Option<SecretRef>,
    /// Whether certificate verification is skipped.
    pub insecure: bool,
    /// The host for a URL that has none.
    pub(crate) default_host: String,
    /// Whether the spec comes from a cluster object that others can write. It then gets no files or variables
    /// of this machine.
    pub(crate) is_untrusted: bool,
    /// Whether the URL of an annotation is the S3 server of the annotated Service itself.
    pub(crate) is_own_service: bool,
    /// Set if the URL is a route of an Ingress or HTTPRoute.
    pub(crate) route: Option<PathMatch>,
    /// The directory of the file that has the spec. A relative path that does not exist otherwise is looked for there.
    pub(crate) directory: PathBuf,
    /// References that stand for others, by their text. An exported spec uses them for the variables and files of its URL.
    pub(crate) references: Vec<(String, SecretRef)>,
}

impl ProbeSpec {
    /// Parses a file with `kind: Probes` and a list under `probes`.
    pub fn read_all(file: &str, text: &str) -> Read<Vec<Self>> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;
        let directory = Path::new(file).parent().unwrap_or(Path::new(""));
        let specs =
            fields.require("probes")?.items()?.iter().map(|node| Self::read(node, directory)).collect();
        fields.finish()?;
        specs
    }

    fn read(node: &Node<'_>, directory: &Path) -> Read<Self> {
        let mut fields = node.fields()?;
        reject_empty_assertions(node)?;

        let text = |node: &Node<'_>| node.text().map(str::to_owned);
        let file = |node: &Node<'_>| node.text().map(SecretRef::parse_file);
        let password = |node: &Node<'_>| {
            SecretRef::parse_password(node.text()?).map_err(|error| node.error(error.to_string()))
        };
        let spec = Self {
            url: fields.require("url")?.text()?.to_owned(),
            password: fields.maybe("password", password)?,
            query: fields.maybe("query", text)?,
            expect: fields.maybe("expect", |node| match node.value {
                // YAML reads 1.10 as 1.1, so such a value must be quoted.
                Value::Float(_) => text(node),
                _ => scalar(node),
            })?,
            expect_regex: fields.maybe("expectRegex", text)?,
            http: HttpSpec::read(&mut fields)?,
            connect_to: fields.maybe("connectTo", text)?,
            ca: fields.maybe("ca", file)?,
            cert: fields.maybe("cert", file)?,
            key: fields.maybe("key", file)?,
            contract: fields.maybe("contract", file)?,
            insecure: fields.or("insecure", false, Node::bool)?,
            default_host: fields.text("host")?,
            is_untrusted: fields.or("untrusted", false, Node::bool)?,
            is_own_service: fields.or("ownService", false, Node::bool)?,
            route: fields.maybe("exactRoute", |node| {
                Ok(if node.bool()? { PathMatch::Exact } else { PathMatch::Prefix })
            })?,
            directory: directory.to_owned(),
            references: fields.or("references", Vec::new(), |node| {
                node.entries()?.iter().map(|(name, node)| Ok(((*name).to_owned(), file(node)?))).collect()
            })?,
        };
        fields.finish()?;
        Ok(spec)
    }

    /// Reads the probe annotations of a Service. Returns `None` if it has none.
    ///
    /// Annotations may refer only to Secrets in the Service's namespace, so that their author gains no access
    /// to this machine or to other namespaces.
    pub(crate) fn from_service(service: &Value) -> Option<Result<Self, SpecError>> {
        let annotations = service["metadata"]["annotations"].entries();
        let own = annotations
            .filter_map(|(key, value)| Some((key.as_str().strip_prefix(ANNOTATION)?, value.str())));
        let own: Vec<(&str, &str)> = own.collect();

        (!own.is_empty()).then(|| Self::annotated(service, &own))
    }

    fn annotated(service: &Value, annotations: &[(&str, &str)]) -> Result<Self, SpecError> {
        let name = service.name();
        let namespace = service.namespace();
        let default_host = match service["spec"]["ports"].items() {
            [port] => format!("{name}.{namespace}.svc:{}", port["port"]),
            _ => format!("{name}.{namespace}.svc"),
        };
        let mut spec = Self { default_host, is_untrusted: true, ..Self::default() };

        let local_secret = |text: &str| {
            let parts = text.strip_prefix("secret:").and_then(|reference| reference.split_once('/'));
            let secret = parts
                .filter(|(_, key)| !key.contains('/'))
                .map(|(name, key)| SecretRef::secret(namespace, name, key));
            secret.ok_or(SpecError::NonLocalSecret)
        };

        for (key, text) in annotations {
            match *key {
                "url" => spec.url = (*text).to_owned(),
                "password" => spec.password = Some(local_secret(text)?),
                "ca" => spec.ca = Some(local_secret(text)?),
                "query" => spec.query = Some((*text).to_owned()),
                "expect" => spec.expect = Some((*text).to_owned()),
                "expect-regex" => spec.expect_regex = Some((*text).to_owned()),
                "expect-status" => spec.http.expect_status = Some((*text).to_owned()),
                "http-version" => spec.http.version = Some((*text).to_owned()),
                "follow-redirects" => {
                    let invalid = |_| SpecError::InvalidSwitch { key: (*key).to_owned() };
                    spec.http.follows_redirects = Some(text.parse().map_err(invalid)?);
                }
                "headers" => {
                    for line in text.lines().filter(|line| !line.trim().is_empty()) {
                        spec.http.headers.push(match split_reference(line) {
                            Some((before, reference)) => format!("{before}{}", local_secret(reference)?),
                            None => line.to_owned(),
                        });
                    }
                }
                _ => return Err(SpecError::UnknownAnnotation { key: (*key).to_owned() }),
            }
        }

        // Without a selector, the Service could lead to any address.
        let has_own_pods =
            service["spec"]["type"] != "ExternalName" && !service["spec"]["selector"].is_empty();
        let own_names = ["", ".svc", ".svc.cluster.local", ".svc.cluster.local."]
            .map(|end| format!("{name}.{namespace}{end}"));
        let server = Target::parse_at(&spec.url, &spec.default_host, &|_| None).ok();
        let server = server.and_then(|target| crate::protocols::s3_host(&target));
        spec.is_own_service = has_own_pods && server.is_some_and(|host| own_names.contains(&host));

        Ok(spec)
    }

    /// Returns a copy with a different URL.
    #[must_use]
    pub fn at(&self, url: &str) -> Self {
        Self { url: url.to_owned(), ..self.clone() }
    }

    /// Fills unset connection settings from `other`.
    #[must_use]
    pub fn with_connection_defaults(mut self, other: &Self) -> Self {
        let Self { connect_to, ca, cert, key, insecure, .. } = other;
        self.connect_to = self.connect_to.or_else(|| connect_to.clone());
        for (own, other) in [(&mut self.ca, ca), (&mut self.cert, cert), (&mut self.key, key)] {
            *own = own.take().or_else(|| other.clone());
        }
        self.insecure |= insecure;
        self.http.proxy = self.http.proxy.or_else(|| other.http.proxy.clone());
        self.http.follows_redirects = other.http.follows_redirects.or(self.http.follows_redirects);
        self
    }

    /// Returns the files with which another machine can run the probes from `directory`: [`EXPORT_FILE`], and
    /// one file per resolved reference.
    pub fn export(
        specs: &[Self],
        directory: &str,
        resolve: SecretResolver<'_>,
    ) -> Result<Vec<(String, Vec<u8>)>, SpecError> {
        let mut files = Vec::new();
        let items = (0..).zip(specs).map(|(nth, spec)| spec.export_one(nth, directory, resolve, &mut files));
        let items: Vec<Value> = items.collect::<Result<_, _>>()?;
        let probes = value!({"apiVersion": document::API_VERSION, "kind": KIND, "probes": items});
        files.push((EXPORT_FILE.to_owned(), yaml::to_string(&probes).into_bytes()));
        Ok(files)
    }

    fn export_one(
        &self,
        nth: usize,
        directory: &str,
        resolve: SecretResolver<'_>,
        files: &mut Vec<(String, Vec<u8>)>,
    ) -> Result<Value, SpecError> {
        let mut item = value!({"url": self.url.as_str(), "insecure": self.insecure});
        let plain = [
            ("query", &self.query),
            ("expect", &self.expect),
            ("expectRegex", &self.expect_regex),
            ("connectTo", &self.connect_to),
        ];
        for (name, text) in plain {
            if let Some(text) = text {
                item.set(&[name], text.as_str());
            }
        }
        if !self.default_host.is_empty() {
            item.set(&["host"], self.default_host.as_str());
        }
        if self.is_untrusted {
            item.set(&["untrusted"], true);
        }
        item.set_or_omit(&["ownService"], self.is_own_service);
        if let Some(path_match) = self.route {
            item.set(&["exactRoute"], path_match == PathMatch::Exact);
        }
        self.http.export(&mut item);

        // Building the target reveals which references it needs, including those in options and headers.
        let used = RefCell::new(Vec::new());
        let target = self.build(&|reference| {
            self.resolve(reference, resolve)
                .inspect(|content| used.borrow_mut().push((reference.clone(), content.clone())))
        })?;

        let of_password = target.protocol.variables.iter().find(|(_, option)| *option == "password");
        let of_password = of_password.map(|(variable, _)| SecretRef::Variable((*variable).to_owned()));
        let fields = [
            ("url", self.url_ref()),
            ("password", self.password.clone().or(of_password.filter(|_| !target.has_written_secret))),
            ("ca", self.ca.clone()),
            ("cert", self.cert.clone()),
            ("key", self.key.clone()),
            ("contract", self.contract.clone()),
        ];

        for (number, (reference, content)) in used.into_inner().into_iter().enumerate() {
            let names: Vec<&str> = fields
                .iter()
                .filter(|(_, of)| of.as_ref() == Some(&reference))
                .map(|(name, _)| *name)
                .collect();
            let path =
                names.first().map_or(format!("reference{nth}-{number}"), |name| format!("{name}{nth}"));
            if files.iter().any(|(known, _)| *known == path) {
                continue;
            }

            let exported = format!("file:{directory}/{path}");
            if names.is_empty() {
                item.set(&["references", &reference.to_string()], exported.as_str());
            }
            for name in names {
                item.set(&[name], exported.as_str());
            }
            files.push((path, content));
        }

        Ok(item)
    }

    /// Returns the reference if `url` is one.
    fn url_ref(&self) -> Option<SecretRef> {
        SecretRef::parse(&self.url).filter(|_| !self.is_untrusted)
    }

    fn resolve(&self, reference: &SecretRef, resolve: SecretResolver<'_>) -> Result<Vec<u8>, ResolveError> {
        let text = reference.to_string();
        let reference =
            self.references.iter().find(|(name, _)| *name == text).map_or(reference, |(_, other)| other);
        resolve(reference).or_else(|error| match reference {
            SecretRef::File(path) if !self.directory.as_os_str().is_empty() => {
                resolve(&SecretRef::File(self.directory.join(path).display().to_string())).map_err(|_| error)
            }
            _ => Err(error),
        })
    }

    /// Resolves all references and builds the target.
    pub fn target(&self, resolve: SecretResolver<'_>) -> Result<Target, SpecError> {
        let mut target = self.build(&|reference| self.resolve(reference, resolve))?;
        // An exported probe does not take these variables along, because it runs in another network.
        self.http.read_proxy_variables(&mut target, resolve)?;
        Ok(target)
    }

    fn parse_url(&self, resolve: SecretResolver<'_>) -> Result<Target, SpecError> {
        let variables = |name: &str| {
            let value = (!self.is_untrusted).then(|| resolve(&SecretRef::Variable(name.to_owned())).ok());
            String::from_utf8(value.flatten()?).ok()
        };
        let Some(reference) = self.url_ref() else {
            if self.url.starts_with("secret:") {
                return Err(SpecError::InvalidSecretRef { text: self.url.clone() });
            }
            let target = Target::parse_at(&self.url, &self.default_host, &variables)?;
            if target.has_written_secret {
                return Err(SpecError::PasswordInUrl { server: target.to_string() });
            }
            return Ok(target);
        };
        let url = String::from_utf8(resolve(&reference)?)
            .map_err(|_| SpecError::NotUtf8 { reference: reference.clone() })?;
        let target = Target::parse_at(&url, &self.default_host, &variables);
        target.and_then(|target| target.into_secret(self.password.is_some())).map_err(|error| match error {
            TargetError::InvalidOption { option, expected, .. } => SpecError::InvalidSecretOption {
                reference,
                message: format!("invalid value of the option {option}: expected {expected}"),
            },
            _ => SpecError::InvalidSecretUrl { reference },
        })
    }

    fn build(&self, resolve: SecretResolver<'_>) -> Result<Target, SpecError> {
        let mut target = self.parse_url(resolve)?;
        target.is_untrusted = self.is_untrusted;
        target.is_own_service = self.is_own_service;
        target.http.route = self.route;
        if let Some(reference) = &self.password {
            target.password = Some(Secret::new(
                String::from_utf8_lossy(&resolve(reference)?).trim_end_matches(['\r', '\n']),
            ));
        }

        self.http.apply(&mut target, resolve)?;
        target.keep_name_visible();
        target.query = self.query.clone().unwrap_or_default();

        let server = target.to_string();
        if self.expect.as_deref() == Some("~") || self.expect_regex.as_deref() == Some("") {
            return Err(SpecError::EmptyPattern { server });
        }
        target.expected = match (&self.expect, &self.expect_regex) {
            (Some(_), Some(_)) => return Err(SpecError::TwoExpectations { server }),
            (None, Some(pattern)) => {
                let invalid = |source| SpecError::InvalidRegex { server: server.clone(), source };
                Some(Expected::pattern(pattern).map_err(invalid)?)
            }
            (text, None) => text.as_deref().map(Expected::parse),
        };

        // An annotation must not make the probe read the files or sockets of the machine that it runs on.
        let paths = target.file_options();
        if self.is_untrusted && (!paths.is_empty() || target.hosts.iter().any(HostPort::is_socket)) {
            return Err(SpecError::LocalPathInAnnotation { server });
        }
        for (option, path) in paths {
            let unreadable = |source| SpecError::UnreadableOption { server: server.clone(), option, source };
            target.files.insert(option, resolve(&SecretRef::File(path)).map_err(unreadable)?);
        }

        if self.cert.is_some() != self.key.is_some()
            || target.file("sslcert").is_some() != target.file("sslkey").is_some()
        {
            return Err(SpecError::IncompleteKeyPair { server });
        }

        if let Some(host) = &self.connect_to {
            target.connect_to(host).map_err(|source| SpecError::InvalidConnectTo { server, source })?;
        }
        target.tls.authorities = self.ca.as_ref().map(resolve).transpose()?;
        target.tls.skips_verification = self.insecure;
        if let (Some(cert), Some(key)) = (&self.cert, &self.key) {
            target.tls.identity = Some(ClientCertificate { certificate: resolve(cert)?, key: resolve(key)? });
        }

        if let Some(contract) = &self.contract {
            target.set_contract(&resolve(contract)?).map_err(|error| SpecError::InvalidContract {
                reference: contract.clone(),
                source: Box::new(error),
            })?;
        }

        Ok(target)
    }
}

/// A field without a value counts as absent, so the probe would pass without testing what its author meant to test.
fn reject_empty_assertions(probe: &Node<'_>) -> Read<()> {
    for (name, node) in probe.entries()? {
        let advice = match (name, node.value.as_str()) {
            ("expect", None) if node.value.is_null() => "; to expect an empty response, write \"\"",
            ("query" | "expectRegex" | "expectStatus" | "contract", None) if node.value.is_null() => "",
            ("expect", Some("~")) | ("expectRegex", Some("")) => {
                ", because an empty pattern matches every response"
            }
            _ => continue,
        };
        return Err(node.document.key_error(&node.pointer, format!("`{name}` needs a value{advice}")));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
