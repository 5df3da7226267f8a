//! What people write to have a server asked: on a command line, in a file, or in annotations of its Service.

use crate::target::{Expected, Target};
use document::{Document, Node, Read};
use object::{ObjectExt, Value, value, yaml};
use redact::Secret;
use std::fmt;

/// What annotations of Services begin with.
const ANNOTATION: &str = "probe.seaworthy.dev/";
/// What a file of requests is.
const KIND: &str = "Probes";
/// The name of such a file for another machine.
pub const CARRIED: &str = "probes.yaml";

/// Brings what is kept elsewhere, or says why not.
pub type Fetch<'a> = &'a dyn Fn(&Kept) -> Result<Vec<u8>, String>;

/// Where a text is kept that should not be written down, or is too long for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kept {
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

impl Kept {
    /// Reads `env:NAME`, `file:PATH` or `secret:NAMESPACE/NAME/KEY`; none if it is something else.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, place) = text.split_once(':')?;
        match (kind, &place.split('/').collect::<Vec<_>>()[..]) {
            ("env", _) => Some(Self::Variable(place.to_owned())),
            ("file", _) => Some(Self::File(place.to_owned())),
            ("secret", [namespace, name, key]) => Some(Self::secret(namespace, name, key)),
            _ => None,
        }
    }

    /// Reads where a password is kept. The error does not repeat the text, which may be the password itself.
    ///
    /// # Errors
    /// When it names no such place.
    pub fn of_password(text: &str) -> Result<Self, String> {
        let forms = "env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY";
        Self::parse(text).ok_or_else(|| format!("a password is named by where it is kept: {forms}"))
    }

    /// Reads the path of a file, or where else its content is kept.
    pub fn of_file(text: &str) -> Self {
        Self::parse(text).unwrap_or_else(|| Self::File(text.to_owned()))
    }

    fn secret(namespace: &str, name: &str, key: &str) -> Self {
        let [namespace, name, key] = [namespace, name, key].map(str::to_owned);
        Self::Secret { namespace, name, key }
    }
}

impl fmt::Display for Kept {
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
pub struct Request {
    /// The address, or where it is kept.
    pub url: String,
    /// Where the password is kept.
    pub password: Option<Kept>,
    /// What is asked.
    pub query: Option<String>,
    /// What the answer must be.
    pub expect: Option<String>,
    /// Where to connect instead of the address's host.
    pub connect_to: Option<String>,
    /// The authorities that vouch for the server.
    pub ca: Option<Kept>,
    /// The certificate that proves who asks.
    pub cert: Option<Kept>,
    /// Its key.
    pub key: Option<Kept>,
    /// The OpenAPI document to which an interface must keep.
    pub contract: Option<Kept>,
    /// Whether any server is trusted.
    pub insecure: bool,
    /// The host of an address that names none.
    pub(crate) usual_host: String,
    /// Whether it was found in a cluster, where others write: it gets nothing that is kept on this machine.
    pub(crate) is_foreign: bool,
}

impl Request {
    /// Reads a file of requests: `kind: Probes`, with `probes:` and a list.
    ///
    /// # Errors
    /// When it is none, with the place.
    pub fn read_all(file: &str, text: &str) -> Read<Vec<Self>> {
        let (document, value) = Document::parse(file, text)?;
        let mut fields = document.root(&value).fields()?;
        fields.header(KIND)?;
        let requests = fields.require("probes")?.items()?.iter().map(Self::read).collect();
        fields.finish()?;
        requests
    }

    fn read(node: &Node<'_>) -> Read<Self> {
        let mut fields = node.fields()?;
        let text = |node: &Node<'_>| node.text().map(str::to_owned);
        let file = |node: &Node<'_>| node.text().map(Kept::of_file);
        let password = |node: &Node<'_>| Kept::of_password(node.text()?).map_err(|error| node.error(error));
        let request = Self {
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
            usual_host: fields.text("host")?,
            is_foreign: false,
        };
        fields.finish()?;
        Ok(request)
    }

    /// Reads the annotations of a Service; none if it has none of ours.
    ///
    /// Whoever may write them must not get at what is kept on this machine, or in other namespaces: they name only Secrets
    /// that lie beside the Service.
    ///
    /// # Errors
    /// When one of them is not known, or names something else.
    pub fn of_service(service: &Value) -> Option<Result<Self, String>> {
        let annotations = service["metadata"]["annotations"].entries();
        let own = annotations
            .filter_map(|(key, value)| Some((key.as_str().strip_prefix(ANNOTATION)?, value.str())));
        let own: Vec<(&str, &str)> = own.collect();
        let wrong = |error: String| format!("Service {}: {error}", service.full_name());
        (!own.is_empty()).then(|| Self::annotated(service, &own).map_err(wrong))
    }

    fn annotated(service: &Value, annotations: &[(&str, &str)]) -> Result<Self, String> {
        let (name, namespace) = (service.name(), service.namespace());
        let usual_host = match service["spec"]["ports"].items() {
            [port] => format!("{name}.{namespace}.svc:{}", port["port"]),
            _ => format!("{name}.{namespace}.svc"),
        };
        let mut request = Self { usual_host, is_foreign: true, ..Self::default() };
        let beside = |text: &str| {
            let parts = text.strip_prefix("secret:").and_then(|place| place.split_once('/'));
            let secret = parts
                .filter(|(_, key)| !key.contains('/'))
                .map(|(name, key)| Kept::secret(namespace, name, key));
            secret.ok_or("it names only Secrets beside it: secret:NAME/KEY")
        };
        for (key, text) in annotations {
            match *key {
                "url" => request.url = (*text).to_owned(),
                "password" => request.password = Some(beside(text)?),
                "ca" => request.ca = Some(beside(text)?),
                "query" => request.query = Some((*text).to_owned()),
                "expect" => request.expect = Some((*text).to_owned()),
                _ => {
                    return Err(document::unknown(
                        "annotation",
                        key,
                        &["url", "password", "ca", "query", "expect"],
                    ));
                }
            }
        }
        Ok(request)
    }

    /// Gives the same for another address.
    #[must_use]
    pub fn at(&self, url: &str) -> Self {
        Self { url: url.to_owned(), ..self.clone() }
    }

    /// Takes over how servers are connected to where it says nothing of that itself.
    #[must_use]
    pub fn connected_as(mut self, other: &Self) -> Self {
        let Self { connect_to, ca, cert, key, insecure, .. } = other;
        self.connect_to = self.connect_to.or_else(|| connect_to.clone());
        for (own, other) in [(&mut self.ca, ca), (&mut self.cert, cert), (&mut self.key, key)] {
            *own = own.take().or_else(|| other.clone());
        }
        self.insecure |= insecure;
        self
    }

    /// Writes requests for another machine: the file [`CARRIED`], and beside it what is kept here, all for one folder there.
    ///
    /// # Errors
    /// When something cannot be had.
    pub fn carry(
        requests: &[Self],
        folder: &str,
        fetch: Fetch<'_>,
    ) -> Result<Vec<(String, Vec<u8>)>, String> {
        let mut files = Vec::new();
        let items = (0..).zip(requests).map(|(nth, request)| request.carried(nth, folder, fetch, &mut files));
        let items: Vec<Value> = items.collect::<Result<_, _>>()?;
        let probes = value!({"apiVersion": document::API_VERSION, "kind": KIND, "probes": items});
        files.push((CARRIED.to_owned(), yaml::to_string(&probes).into_bytes()));
        Ok(files)
    }

    fn carried(
        &self,
        nth: usize,
        folder: &str,
        fetch: Fetch<'_>,
        files: &mut Vec<(String, Vec<u8>)>,
    ) -> Result<Value, String> {
        let mut item = value!({"url": self.url.as_str(), "insecure": self.insecure});
        let plain = [("query", &self.query), ("expect", &self.expect), ("connectTo", &self.connect_to)];
        for (name, text) in plain {
            if let Some(text) = text {
                item.set(&[name], text.as_str());
            }
        }
        if !self.usual_host.is_empty() {
            item.set(&["host"], self.usual_host.as_str());
        }
        let places = [
            ("url", self.kept_url()),
            ("password", self.password.clone().or_else(|| self.usual_password(fetch))),
            ("ca", self.ca.clone()),
            ("cert", self.cert.clone()),
            ("key", self.key.clone()),
            ("contract", self.contract.clone()),
        ];
        for (name, place) in places {
            let Some(place) = place else { continue };
            let path = format!("{name}{nth}");
            item.set(&[name], format!("file:{folder}/{path}"));
            files.push((path, fetch(&place)?));
        }
        Ok(item)
    }

    /// Gives where the address is kept, if that is written instead of it.
    fn kept_url(&self) -> Option<Kept> {
        Kept::parse(&self.url).filter(|_| !self.is_foreign)
    }

    /// Gives where the protocol's own clients look for a password, if there is one.
    fn usual_password(&self, fetch: Fetch<'_>) -> Option<Kept> {
        let target = Target::parse_at(&self.url, &self.usual_host).ok().filter(|_| !self.is_foreign)?;
        let place = Kept::Variable(target.password_variable()?.to_owned());
        fetch(&place).is_ok().then_some(place)
    }

    /// Makes a target of it; `fetch` brings what is kept elsewhere.
    ///
    /// # Errors
    /// When something of it is wrong or cannot be had. The text holds no password.
    pub fn target(&self, fetch: Fetch<'_>) -> Result<Target, String> {
        let mut target = match self.kept_url() {
            Some(place) => {
                let url = String::from_utf8(fetch(&place)?).map_err(|_| format!("{place} holds no text"))?;
                // Any part of an address that cannot be parsed may be the password.
                let target = Target::parse_at(&url, &self.usual_host)
                    .and_then(|target| target.into_kept(self.password.is_some()));
                target.map_err(|_| {
                    format!(
                        "{place} does not hold a valid address: expected PROTOCOL://USER:PASSWORD@HOST:PORT/PATH with a protocol of \
                         seaworthy probe --list, and with / and @ percent-encoded in the password"
                    )
                })?
            }
            None if self.url.starts_with("secret:") => {
                return Err(format!("{}: write secret:NAMESPACE/NAME/KEY", self.url));
            }
            None => {
                let target = Target::parse_at(&self.url, &self.usual_host)?;
                if target.password.is_some() {
                    return Err(format!(
                        "{target}: a password in an address is seen by all who see the address"
                    ));
                }
                target
            }
        };
        if let Some(place) = self.password.clone().or_else(|| self.usual_password(fetch)) {
            target.password =
                Some(Secret::new(String::from_utf8_lossy(&fetch(&place)?).trim_end_matches(['\r', '\n'])));
        }
        target.keep_name_visible();
        target.question = self.query.clone().unwrap_or_default();
        target.expected = self.expect.as_deref().map(Expected::parse);
        let shown = target.to_string();
        let named = |error: String| format!("{shown}: {error}");
        if self.cert.is_some() != self.key.is_some() {
            return Err(named("a certificate and its key come together".to_owned()));
        }
        self.connect_to.as_ref().map_or(Ok(()), |host| target.connect_to(host)).map_err(named)?;
        if let Some(ca) = &self.ca {
            target.trust(fetch(ca)?);
        }
        if self.insecure {
            target.trust_anybody();
        }
        if let (Some(cert), Some(key)) = (&self.cert, &self.key) {
            target.identify(fetch(cert)?, fetch(key)?);
        }
        if let Some(contract) = &self.contract {
            target.hold_to(&fetch(contract)?).map_err(|error| format!("{contract}: {error}"))?;
        }
        Ok(target)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn service(annotations: &Value) -> Result<Target, String> {
        let metadata = value!({"name": "db", "namespace": "shop", "annotations": annotations});
        let service = value!({"metadata": metadata, "spec": {"ports": [{"port": 6432}]}});
        let fetch = |place: &Kept| Ok(format!("what {place} holds").into_bytes());
        Request::of_service(&service).expect("it has annotations of ours")?.target(&fetch)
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
        for place in ["env:PGPASSWORD", "file:/etc/passwd", "secret:prod/db/pw"] {
            let password = value!({url: "postgres://app@/shop", "probe.seaworthy.dev/password": place});
            let error = service(&password).expect_err(place);
            assert_eq!(error, "Service shop/db: it names only Secrets beside it: secret:NAME/KEY");
            assert!(service(&value!({url: place})).is_err(), "{place} is no address there");
        }
    }
}
