//! What people write to have a server asked: on a command line, in a file, or in annotations of its Service.

use crate::protocols::ContractError;
use crate::target::{Expected, Target, TargetError};
use document::{Document, Node, Read};
use object::{ObjectExt, Value, value, yaml};
use redact::Secret;
use std::fmt;

/// What annotations of Services begin with.
const ANNOTATION: &str = "probe.seaworthy.dev/";
/// What a file of requests is.
const KIND: &str = "Probes";
/// The name of such a file for another machine.
pub const EXPORT_FILE: &str = "probes.yaml";

/// Brings what is kept elsewhere, or says why not.
pub type SecretResolver<'a> = &'a dyn Fn(&SecretRef) -> Result<Vec<u8>, ResolveError>;

/// The error of a [`SecretResolver`], which the caller supplies.
pub type ResolveError = Box<dyn std::error::Error + Send + Sync>;

const ANNOTATION_KEYS: [&str; 5] = ["url", "password", "ca", "query", "expect"];

/// The reason why a [`ProbeSpec`] cannot be used. No message contains a password.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    #[error(transparent)]
    Resolve(#[from] ResolveError),
    #[error(transparent)]
    InvalidUrl(#[from] TargetError),
    #[error("a password is named by where it is kept: env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY")]
    LiteralPassword,
    #[error("{server}: a password in an address is seen by all who see the address")]
    PasswordInUrl { server: String },
    #[error("{text}: write secret:NAMESPACE/NAME/KEY")]
    InvalidSecretRef { text: String },
    #[error("{reference} holds no text")]
    NotUtf8 { reference: SecretRef },
    /// Has no source, because any part of an invalid URL may be the password.
    #[error(
        "{reference} does not hold a valid address: expected PROTOCOL://USER:PASSWORD@HOST:PORT/PATH with a protocol of \
         seaworthy probe --list, and with / and @ percent-encoded in the password"
    )]
    InvalidSecretUrl { reference: SecretRef },
    #[error("{server}: a certificate and its key come together")]
    IncompleteKeyPair { server: String },
    #[error("{server}: {source}")]
    InvalidConnectTo { server: String, source: TargetError },
    #[error("{reference}: {source}")]
    InvalidContract { reference: SecretRef, source: Box<ContractError> },
    #[error("Service {service}: it names only Secrets beside it: secret:NAME/KEY")]
    NonLocalSecret { service: String },
    #[error("Service {service}: {}", document::unknown("annotation", .key, &ANNOTATION_KEYS))]
    UnknownAnnotation { service: String, key: String },
}

/// Where a text is kept that should not be written down, or is too long for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretRef {
    /// In a variable of the environment.
    Variable(String),
    /// In a file.
    File(String),
    /// In a Secret of the cluster.
    Secret {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
        /// The key of the value.
        key: String,
    },
}

impl SecretRef {
    /// Reads `env:NAME`, `file:PATH` or `secret:NAMESPACE/NAME/KEY`; none if it is something else.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, reference) = text.split_once(':')?;
        match (kind, &reference.split('/').collect::<Vec<_>>()[..]) {
            ("env", _) => Some(Self::Variable(reference.to_owned())),
            ("file", _) => Some(Self::File(reference.to_owned())),
            ("secret", [namespace, name, key]) => Some(Self::secret(namespace, name, key)),
            _ => None,
        }
    }

    /// Reads where a password is kept. The error does not repeat the text, which may be the password itself.
    ///
    /// # Errors
    /// When it names no such place.
    pub fn parse_password(text: &str) -> Result<Self, SpecError> {
        Self::parse(text).ok_or(SpecError::LiteralPassword)
    }

    /// Reads the path of a file, or where else its content is kept.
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

/// A server that somebody wants to have asked.
#[derive(Clone, Debug, Default)]
pub struct ProbeSpec {
    /// The address, or where it is kept.
    pub url: String,
    /// Where the password is kept.
    pub password: Option<SecretRef>,
    /// What is asked.
    pub query: Option<String>,
    /// What the answer must be.
    pub expect: Option<String>,
    /// Where to connect instead of the address's host.
    pub connect_to: Option<String>,
    /// The authorities that vouch for the server.
    pub ca: Option<SecretRef>,
    /// The certificate that proves who asks.
    pub cert: Option<SecretRef>,
    /// Its key.
    pub key: Option<SecretRef>,
    /// The OpenAPI document to which an interface must keep.
    pub contract: Option<SecretRef>,
    /// Whether any server is trusted.
    pub insecure: bool,
    /// The host of an address that names none.
    pub(crate) default_host: String,
    /// Whether it was found in a cluster, where others write: it gets nothing that is kept on this machine.
    pub(crate) is_untrusted: bool,
}

impl ProbeSpec {
    /// Reads a file of requests: `kind: Probes`, with `probes:` and a list.
    ///
    /// # Errors
    /// When it is none, with the place.
    pub fn read_all(file: &str, text: &str) -> Read<Vec<Self>> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;
        let specs = fields.require("probes")?.items()?.iter().map(Self::read).collect();
        fields.finish()?;
        specs
    }

    fn read(node: &Node<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let text = |node: &Node<'_>| node.text().map(str::to_owned);
        let file = |node: &Node<'_>| node.text().map(SecretRef::parse_file);
        let password = |node: &Node<'_>| {
            SecretRef::parse_password(node.text()?).map_err(|error| node.error(error.to_string()))
        };
        let spec = Self {
            url: fields.require("url")?.text()?.to_owned(),
            password: fields.maybe("password", password)?,
            query: fields.maybe("query", text)?,
            expect: fields.maybe("expect", text)?,
            connect_to: fields.maybe("connectTo", text)?,
            ca: fields.maybe("ca", file)?,
            cert: fields.maybe("cert", file)?,
            key: fields.maybe("key", file)?,
            contract: fields.maybe("contract", file)?,
            insecure: fields.or("insecure", false, Node::bool)?,
            default_host: fields.text("host")?,
            is_untrusted: false,
        };
        fields.finish()?;
        Ok(spec)
    }

    /// Reads the annotations of a Service; none if it has none of ours.
    ///
    /// Whoever may write them must not get at what is kept on this machine, or in other namespaces: they name only Secrets
    /// that lie beside the Service.
    ///
    /// # Errors
    /// When one of them is not known, or names something else.
    pub fn from_service(service: &Value) -> Option<Result<Self, SpecError>> {
        let annotations = service["metadata"]["annotations"].entries();
        let own = annotations
            .filter_map(|(key, value)| Some((key.as_str().strip_prefix(ANNOTATION)?, value.str())));
        let own: Vec<(&str, &str)> = own.collect();

        (!own.is_empty()).then(|| Self::annotated(service, &own))
    }

    fn annotated(service: &Value, annotations: &[(&str, &str)]) -> Result<Self, SpecError> {
        let (name, namespace) = (service.name(), service.namespace());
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
            secret.ok_or_else(|| SpecError::NonLocalSecret { service: service.full_name() })
        };
        for (key, text) in annotations {
            match *key {
                "url" => spec.url = (*text).to_owned(),
                "password" => spec.password = Some(local_secret(text)?),
                "ca" => spec.ca = Some(local_secret(text)?),
                "query" => spec.query = Some((*text).to_owned()),
                "expect" => spec.expect = Some((*text).to_owned()),
                _ => {
                    return Err(SpecError::UnknownAnnotation {
                        service: service.full_name(),
                        key: (*key).to_owned(),
                    });
                }
            }
        }
        Ok(spec)
    }

    /// Gives the same for another address.
    #[must_use]
    pub fn at(&self, url: &str) -> Self {
        Self { url: url.to_owned(), ..self.clone() }
    }

    /// Takes over how servers are connected to where it says nothing of that itself.
    #[must_use]
    pub fn with_connection_defaults(mut self, other: &Self) -> Self {
        let Self { connect_to, ca, cert, key, insecure, .. } = other;
        self.connect_to = self.connect_to.or_else(|| connect_to.clone());
        for (own, other) in [(&mut self.ca, ca), (&mut self.cert, cert), (&mut self.key, key)] {
            *own = own.take().or_else(|| other.clone());
        }
        self.insecure |= insecure;
        self
    }

    /// Writes requests for another machine: the file [`EXPORT_FILE`], and beside it what is kept here, all for one folder there.
    ///
    /// # Errors
    /// When something cannot be had.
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
        let plain = [("query", &self.query), ("expect", &self.expect), ("connectTo", &self.connect_to)];
        for (name, text) in plain {
            if let Some(text) = text {
                item.set(&[name], text.as_str());
            }
        }
        if !self.default_host.is_empty() {
            item.set(&["host"], self.default_host.as_str());
        }
        let references = [
            ("url", self.url_ref()),
            ("password", self.password.clone().or_else(|| self.default_password(resolve))),
            ("ca", self.ca.clone()),
            ("cert", self.cert.clone()),
            ("key", self.key.clone()),
            ("contract", self.contract.clone()),
        ];
        for (name, reference) in references {
            let Some(reference) = reference else { continue };
            let path = format!("{name}{nth}");
            item.set(&[name], format!("file:{directory}/{path}"));
            files.push((path, resolve(&reference)?));
        }
        Ok(item)
    }

    /// Gives where the address is kept, if that is written instead of it.
    fn url_ref(&self) -> Option<SecretRef> {
        SecretRef::parse(&self.url).filter(|_| !self.is_untrusted)
    }

    /// Gives where the protocol's own clients look for a password, if there is one.
    fn default_password(&self, resolve: SecretResolver<'_>) -> Option<SecretRef> {
        let target = Target::parse_at(&self.url, &self.default_host).ok().filter(|_| !self.is_untrusted)?;
        let reference = SecretRef::Variable(target.password_variable()?.to_owned());
        resolve(&reference).is_ok().then_some(reference)
    }

    /// Makes a target of it; `fetch` brings what is kept elsewhere.
    ///
    /// # Errors
    /// When something of it is wrong or cannot be had. The text holds no password.
    pub fn target(&self, resolve: SecretResolver<'_>) -> Result<Target, SpecError> {
        let mut target = match self.url_ref() {
            Some(reference) => {
                let url = String::from_utf8(resolve(&reference)?)
                    .map_err(|_| SpecError::NotUtf8 { reference: reference.clone() })?;

                let target = Target::parse_at(&url, &self.default_host)
                    .and_then(|target| target.into_secret(self.password.is_some()));
                target.map_err(|_| SpecError::InvalidSecretUrl { reference })?
            }
            None if self.url.starts_with("secret:") => {
                return Err(SpecError::InvalidSecretRef { text: self.url.clone() });
            }
            None => {
                let target = Target::parse_at(&self.url, &self.default_host)?;
                if target.password.is_some() {
                    return Err(SpecError::PasswordInUrl { server: target.to_string() });
                }
                target
            }
        };
        if let Some(reference) = self.password.clone().or_else(|| self.default_password(resolve)) {
            target.password = Some(Secret::new(
                String::from_utf8_lossy(&resolve(&reference)?).trim_end_matches(['\r', '\n']),
            ));
        }
        target.keep_name_visible();
        target.query = self.query.clone().unwrap_or_default();
        target.expected = self.expect.as_deref().map(Expected::parse);
        let server = target.to_string();
        if self.cert.is_some() != self.key.is_some() {
            return Err(SpecError::IncompleteKeyPair { server });
        }
        if let Some(host) = &self.connect_to {
            target.connect_to(host).map_err(|source| SpecError::InvalidConnectTo { server, source })?;
        }
        if let Some(ca) = &self.ca {
            target.trust(resolve(ca)?);
        }
        if self.insecure {
            target.skip_verification();
        }
        if let (Some(cert), Some(key)) = (&self.cert, &self.key) {
            target.set_client_certificate(resolve(cert)?, resolve(key)?);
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

#[cfg(test)]
mod tests {
    use super::*;

    fn service(annotations: &Value) -> Result<Target, SpecError> {
        let metadata = value!({"name": "db", "namespace": "shop", "annotations": annotations});
        let service = value!({"metadata": metadata, "spec": {"ports": [{"port": 6432}]}});
        let resolve = |reference: &SecretRef| Ok(format!("what {reference} holds").into_bytes());
        ProbeSpec::from_service(&service).expect("it has annotations of ours")?.target(&resolve)
    }

    #[test]
    fn a_service_names_its_probe_and_gets_only_secrets_beside_it() {
        let url = "probe.seaworthy.dev/url";
        let target =
            service(&value!({url: "postgres://app@/shop", "probe.seaworthy.dev/password": "secret:db/pw"}));
        let target = target.expect("it is right");
        assert_eq!(target.to_string(), "postgres://app@db.shop.svc:6432/shop");
        assert_eq!(target.password.unwrap().expose(), "what secret:shop/db/pw holds");
        // A password of whoever runs the probe is not for a server that others name.
        assert!(service(&value!({url: "postgres://app@/shop"})).expect("it is right").password.is_none());
        for reference in ["env:PGPASSWORD", "file:/etc/passwd", "secret:prod/db/pw"] {
            let password = value!({url: "postgres://app@/shop", "probe.seaworthy.dev/password": reference});
            let error = service(&password).expect_err(reference);
            assert_eq!(
                error.to_string(),
                "Service shop/db: it names only Secrets beside it: secret:NAME/KEY"
            );
            assert!(service(&value!({url: reference})).is_err(), "{reference} is no address there");
        }
    }
}
