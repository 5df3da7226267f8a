//! From kubeconfigs to one cluster and one user, by the rules of client-go's `tools/clientcmd`.
//!
//! Of what several files name alike, the first counts, whole. Paths are relative to the file they stand in. A text made
//! here may name a field, and never repeats its value.

use super::Access;
use super::plugin::Plugin;
use super::url::Url;
use crate::SourceError;
use crate::redact::decode;
use crate::tls::{Pair, Trust};
use ::redact::Secret;
use base64ct::{Base64, Encoding};
use object::{Value, value, yaml};
use std::path::{Path, PathBuf};

/// Where a pod finds its service account (`rest.InClusterConfig` in client-go).
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The extension of a cluster that is meant for credential plugins.
const PLUGIN_EXTENSION: &str = "client.authentication.k8s.io/exec";

/// What kubectl says of the providers that were taken out of it, and what takes their place.
const FORMER_PROVIDERS: [(&str, &str); 2] = [("gcp", "gke-gcloud-auth-plugin"), ("azure", "kubelogin")];

/// Where to connect to, as whom, and what it is called.
pub(super) struct Target {
    pub context: String,
    pub server: Url,
    /// The proxy of the kubeconfig, which counts instead of those of the environment.
    pub proxy: Option<Url>,
    /// The name that the server's certificate must have, if not that of its address.
    pub server_name: String,
    pub trust: Trust,
    pub compresses: bool,
    pub user: User,
}

/// Who asks.
#[derive(Default)]
pub(super) struct User {
    pub credentials: Credentials,
    pub pair: Option<Pair>,
    /// Headers that say in whose place the user asks.
    pub impersonation: Vec<(String, String)>,
}

/// What proves who asks, beside a certificate.
#[derive(Default)]
pub(super) enum Credentials {
    #[default]
    None,
    Token(Secret),
    /// A file that is read again and again, and the token that counts while it cannot be.
    TokenFile(PathBuf, Secret),
    Password(String, Secret),
    Plugin(Box<Plugin>),
}

/// Reads the kubeconfigs and chooses the context.
pub(super) fn target(access: &Access) -> Result<Target, SourceError> {
    let mut files = Vec::new();
    for path in &access.kubeconfigs {
        match std::fs::read(path) {
            Ok(bytes) => files.extend(File::parse(path, &bytes)?),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                if access.all_must_exist {
                    return Err(SourceError::NoSuchPath { path: path.clone() });
                }
            }
            Err(error) => return Err(wrong(path, &format!("it cannot be read: {error}"))),
        }
    }
    let current = files.iter().map(|file| file.config["current-context"].str()).find(|name| !name.is_empty());
    let context = access.context.as_deref().or(current);
    // As kubectl does it: a kubeconfig that says nothing is no reason not to use the pod's own cluster.
    if context.is_none() && access.in_cluster && Path::new(SERVICE_ACCOUNT).join("token").is_file() {
        return in_cluster();
    }
    if files.is_empty() {
        return Err(SourceError::NoKubeconfig { looked: access.kubeconfigs.clone() });
    }
    let mut known: Vec<String> = Vec::new();
    for name in files.iter().flat_map(|file| file.config["contexts"].items()).map(|entry| entry["name"].str())
    {
        if !known.iter().any(|known| known == name) {
            known.push(name.to_owned());
        }
    }
    let path = files.iter().map(|file| file.path.display().to_string()).collect::<Vec<_>>().join(", ");
    let Some(context) = context else { return Err(SourceError::NoCurrentContext { path, known }) };
    let Some(part) = find(&files, "context", context) else {
        return Err(SourceError::NoSuchContext { path, context: context.to_owned(), known });
    };
    let named = |kind: &'static str, name: &str| {
        let missing = || part.wrong(&format!("names the {kind} {name:?}, and there is none"));
        find(&files, kind, name).ok_or_else(missing)
    };
    let cluster = named("cluster", part.text("cluster")?)?;
    let user = match part.text("user")? {
        "" => None,
        name => Some(named("user", name)?),
    };
    choose(context, &cluster, user.as_ref())
}

fn choose(context: &str, cluster: &Part<'_>, user: Option<&Part<'_>>) -> Result<Target, SourceError> {
    let text = cluster.text("server")?;
    // Without a scheme it is plain HTTP, as for `rest.DefaultServerURL`.
    let server = Url::parse(text).or_else(|| Url::parse(&format!("http://{text}")));
    let server = server.filter(|server| ["http", "https"].contains(&server.scheme.as_str()));
    let server = server.ok_or_else(|| {
        cluster.wrong("has a server that is no address: write it as in https://10.0.0.1:6443")
    })?;
    let proxy = match cluster.text("proxy-url")? {
        "" => None,
        text => {
            let proxy =
                Url::parse(text).filter(|url| ["http", "https", "socks5"].contains(&url.scheme.as_str()));
            let why = "has a proxy-url that does not begin with http://, https:// or socks5://";
            Some(proxy.ok_or_else(|| cluster.wrong(why))?)
        }
    };
    let mut trust = Trust::default();
    if server.is_secure() {
        trust = Trust {
            authorities: cluster.data("certificate-authority")?,
            anybody: cluster.flag("insecure-skip-tls-verify")?,
        };
        if trust.anybody && trust.authorities.is_some() {
            return Err(cluster
                .wrong("has a certificate authority and insecure-skip-tls-verify: only one is possible"));
        }
    }
    let server_name = cluster.text("tls-server-name")?.to_owned();
    let compresses = !cluster.flag("disable-compression")?;
    let mut target = Target {
        context: context.to_owned(),
        server,
        proxy,
        server_name,
        trust,
        compresses,
        user: User::default(),
    };
    if let Some(user) = user {
        let about = || about_cluster(cluster, &target);
        target.user = User {
            credentials: user.credentials(&about)?,
            pair: user.pair()?,
            impersonation: user.impersonation()?,
        };
    }
    Ok(target)
}

/// Gives what a plugin is told of its cluster (`rest.ConfigToExecCluster`).
fn about_cluster(cluster: &Part<'_>, target: &Target) -> Value {
    let mut about = value!({"server": target.server.to_string()});
    let mut tell = |field: &str, value: Value| {
        if !value.is_empty() && value != false {
            about.set(&[field], value);
        }
    };
    tell("tls-server-name", Value::from(&target.server_name));
    tell("insecure-skip-tls-verify", Value::from(target.trust.anybody));
    if let Some(authorities) = &target.trust.authorities {
        tell("certificate-authority-data", Value::from(Base64::encode_string(authorities)));
    }
    tell("proxy-url", cluster.value["proxy-url"].clone());
    tell("disable-compression", Value::from(!target.compresses));
    let extensions = cluster.value["extensions"].items();
    let ours = extensions.iter().find(|extension| extension["name"] == PLUGIN_EXTENSION);
    about.set(&["config"], ours.map_or(Value::Null, |extension| extension["extension"].clone()));
    about
}

/// Reads what a pod is given of its own cluster.
fn in_cluster() -> Result<Target, SourceError> {
    let folder = Path::new(SERVICE_ACCOUNT);
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let (host, port) = (variable("KUBERNETES_SERVICE_HOST"), variable("KUBERNETES_SERVICE_PORT"));
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let server = Url::parse(&format!("https://{host}:{port}"));
    let server = server.ok_or_else(|| wrong(folder, "KUBERNETES_SERVICE_HOST and _PORT are no address"))?;
    // Without the file client-go goes by the authorities of the system.
    let trust = Trust { authorities: std::fs::read(folder.join("ca.crt")).ok(), anybody: false };
    let credentials = Credentials::TokenFile(folder.join("token"), Secret::new(""));
    let user = User { credentials, ..User::default() };
    let (context, server_name) = ("in-cluster".to_owned(), String::new());
    Ok(Target { context, server, proxy: None, server_name, trust, compresses: true, user })
}

/// A document of a kubeconfig.
struct File {
    path: PathBuf,
    config: Value,
}

impl File {
    fn parse(path: &Path, bytes: &[u8]) -> Result<Vec<Self>, SourceError> {
        let text = text(bytes).ok_or_else(|| wrong(path, "it is no text"))?;
        // What the parser says may repeat a secret.
        let place =
            |error: yaml::YamlError| format!("line {} column {}: this is no YAML", error.line, error.column);
        let documents = yaml::parse_all(&text).map_err(|error| wrong(path, &place(error)))?;
        let files: Vec<Self> =
            documents.into_iter().map(|config| Self { path: path.to_owned(), config }).collect();
        for file in &files {
            if file.config.as_map().is_none() {
                return Err(wrong(path, "it is no kubeconfig: it should hold clusters, users and contexts"));
            }
            for (list, kind) in [("clusters", "cluster"), ("users", "user"), ("contexts", "context")] {
                let names: Vec<&str> =
                    file.config[list].items().iter().map(|entry| entry["name"].str()).collect();
                if let Some(name) = names.iter().enumerate().find(|(at, name)| names[..*at].contains(name)) {
                    return Err(wrong(path, &format!("it has the {kind} {} twice", name.1)));
                }
            }
        }
        Ok(files)
    }
}

/// Decodes a text; that of a Windows console may be UTF-16.
fn text(bytes: &[u8]) -> Option<String> {
    let wide = |number: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes[2..].chunks_exact(2).map(|pair| number([pair[0], pair[1]])).collect();
        String::from_utf16(&units).ok()
    };
    match bytes {
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        _ => std::str::from_utf8(bytes).ok().map(|text| text.trim_start_matches('\u{feff}').to_owned()),
    }
}

fn wrong(path: &Path, reason: &str) -> SourceError {
    SourceError::Kubeconfig { path: path.display().to_string(), reason: reason.to_owned() }
}

/// Finds a cluster, a user or a context by its name.
fn find<'a>(files: &'a [File], kind: &'static str, name: &str) -> Option<Part<'a>> {
    let list = format!("{kind}s");
    files.iter().find_map(|file| {
        let entry = file.config[list.as_str()].items().iter().find(|entry| entry["name"] == name)?;
        Some(Part { what: format!("the {kind} {name}"), value: &entry[kind], path: &file.path })
    })
}

/// A cluster, a user or a context, and where it stands.
struct Part<'a> {
    what: String,
    value: &'a Value,
    path: &'a Path,
}

impl<'a> Part<'a> {
    fn wrong(&self, reason: &str) -> SourceError {
        wrong(self.path, &format!("{} {reason}", self.what))
    }

    fn text(&self, field: &str) -> Result<&'a str, SourceError> {
        self.text_of(self.value, field)
    }

    fn text_of(&self, value: &'a Value, field: &str) -> Result<&'a str, SourceError> {
        let value = &value[field];
        let text = if value.is_null() { Some("") } else { value.as_str() };
        text.ok_or_else(|| self.wrong(&format!("has a {field} that is no text: put it in quotes")))
    }

    fn flag(&self, field: &str) -> Result<bool, SourceError> {
        let value = &self.value[field];
        let flag = if value.is_null() { Some(false) } else { value.as_bool() };
        flag.ok_or_else(|| self.wrong(&format!("has a {field} that is neither true nor false")))
    }

    fn texts(&self, value: &'a Value, field: &str) -> Result<Vec<String>, SourceError> {
        let one = |item: &Value| item.as_str().map(str::to_owned);
        let texts: Option<Vec<String>> = value.items().iter().map(one).collect();
        let is_list = value.is_null() || value.as_list().is_some();
        texts.filter(|_| is_list).ok_or_else(|| self.wrong(&format!("has {field} that are no list of texts")))
    }

    fn file(&self, field: &str) -> Result<Option<PathBuf>, SourceError> {
        let name = self.text(field)?;
        Ok(Some(name).filter(|name| !name.is_empty()).map(|name| self.beside(name)))
    }

    /// Gives a path as seen from the kubeconfig.
    fn beside(&self, name: &str) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(name)
    }

    /// Gives what stands in `FIELD-data`, or in the file that `FIELD` names.
    fn data(&self, field: &str) -> Result<Option<Vec<u8>>, SourceError> {
        let inline = self.text(&format!("{field}-data"))?;
        if !inline.is_empty() {
            let data = decode(inline);
            return data
                .map(Some)
                .ok_or_else(|| self.wrong(&format!("has a {field}-data that is no base64")));
        }
        let Some(path) = self.file(field)? else { return Ok(None) };
        let missing = |error| self.wrong(&format!("names the {field} {}: {error}", path.display()));
        std::fs::read(&path).map(Some).map_err(missing)
    }

    fn pair(&self) -> Result<Option<Pair>, SourceError> {
        match (self.data("client-certificate")?, self.data("client-key")?) {
            (Some(certificate), Some(key)) => Ok(Some(Pair { certificate, key })),
            (Some(_), None) => Err(self.wrong("has a client-certificate without its client-key")),
            (None, _) => Ok(None),
        }
    }

    fn credentials(&self, about_cluster: &dyn Fn() -> Value) -> Result<Credentials, SourceError> {
        let (token, token_file) = (self.text("token")?, self.file("tokenFile")?);
        let (name, password) = (self.text("username")?, self.text("password")?);
        let (plugin, provider) = (&self.value["exec"], &self.value["auth-provider"]);
        let has_password = !name.is_empty() || !password.is_empty();
        if has_password && (!token.is_empty() || token_file.is_some()) {
            return Err(self.wrong("has a token and a password: only one is possible"));
        }
        if let Some(path) = token_file {
            return Ok(Credentials::TokenFile(path, Secret::new(token)));
        }
        if !token.is_empty() {
            return Ok(Credentials::Token(Secret::new(token)));
        }
        if has_password {
            return Ok(Credentials::Password(name.to_owned(), Secret::new(password)));
        }
        if !plugin.is_null() {
            return self.plugin(plugin, about_cluster).map(|plugin| Credentials::Plugin(Box::new(plugin)));
        }
        if !provider.is_null() {
            return self.provider(provider);
        }
        Ok(Credentials::None)
    }

    fn plugin(&self, exec: &'a Value, about_cluster: &dyn Fn() -> Value) -> Result<Plugin, SourceError> {
        let command = self.text_of(exec, "command")?;
        // A bare name is looked for in `PATH`, anything else beside the kubeconfig.
        let is_path = command.contains(std::path::MAIN_SEPARATOR);
        let command = if is_path { self.beside(command).display().to_string() } else { command.to_owned() };
        let mut environment = Vec::new();
        for variable in exec["env"].items() {
            let (name, value) = (self.text_of(variable, "name")?, self.text_of(variable, "value")?);
            environment.push((name.to_owned(), value.to_owned()));
        }
        let api_version = self.text_of(exec, "apiVersion")?.to_owned();
        let interactive_mode = match self.text_of(exec, "interactiveMode")? {
            // Only the older version has a default (`SetDefaults_ExecConfig`).
            "" if api_version.ends_with("/v1beta1") => "IfAvailable",
            mode => mode,
        };
        let plugin = Plugin {
            command,
            arguments: self.texts(&exec["args"], "exec.args")?,
            environment,
            api_version,
            interactive_mode: interactive_mode.to_owned(),
            install_hint: self.text_of(exec, "installHint")?.to_owned(),
            cluster: exec["provideClusterInfo"].bool().then(about_cluster),
        };
        plugin.check().map_err(|reason| self.wrong(&format!("has a credential plugin: {reason}")))?;
        Ok(plugin)
    }

    /// Reads what is left of `auth-provider`: a token that OpenID Connect gave, as long as it is valid.
    fn provider(&self, provider: &'a Value) -> Result<Credentials, SourceError> {
        let name = self.text_of(provider, "name")?;
        if name == "oidc" {
            return match self.text_of(&provider["config"], "id-token")? {
                "" => Err(self.wrong(
                    "has no id-token of its auth-provider yet: kubectl gets one, run any command of it",
                )),
                token => Ok(Credentials::Token(Secret::new(token))),
            };
        }
        let instead = FORMER_PROVIDERS.iter().find(|(former, _)| *former == name);
        Err(self.wrong(&match instead {
            Some((_, plugin)) => {
                format!("has the auth-provider {name}, which Kubernetes 1.26 removed: the credential plugin {plugin} took its place")
            }
            None => format!("has the auth-provider {name:?}, which does not exist"),
        }))
    }

    /// Gives the headers by which client-go asks in somebody's place (`ImpersonatingRoundTripper`).
    fn impersonation(&self) -> Result<Vec<(String, String)>, SourceError> {
        let groups = self.texts(&self.value["as-groups"], "as-groups")?;
        let (name, uid, extra) = (self.text("as")?, self.text("as-uid")?, &self.value["as-user-extra"]);
        let mut headers = Vec::new();
        let mut add =
            |name: &str, value: &str| headers.push((format!("Impersonate-{name}"), value.to_owned()));
        if name.is_empty() {
            let is_alone = groups.is_empty() && uid.is_empty() && extra.is_empty();
            return if is_alone {
                Ok(headers)
            } else {
                Err(self.wrong("has as-groups, as-uid or as-user-extra, but not as"))
            };
        }
        add("User", name);
        if !uid.is_empty() {
            add("Uid", uid);
        }
        for group in &groups {
            add("Group", group);
        }
        for (key, values) in extra.entries() {
            let key = escape_key(key.as_str());
            self.texts(values, "as-user-extra")?.iter().for_each(|value| add(&format!("Extra-{key}"), value));
        }
        Ok(headers)
    }
}

/// Escapes what may not stand in the name of a header, and `%` (`headerKeyEscape` in client-go's `transport`).
fn escape_key(key: &str) -> String {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$&'*+-.^_`|~".contains(&byte);
    key.bytes()
        .map(|byte| if is_legal(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}
