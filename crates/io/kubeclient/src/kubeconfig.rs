//! Resolves kubeconfigs to one cluster and one user, by the rules of client-go's `tools/clientcmd`.
//!
//! If several files define the same name, the first definition wins and is not merged with the others. Paths are relative
//! to the file that contains them.

use crate::error::{KubeconfigEntryError as EntryError, KubeconfigError, OpenError};
use crate::exec_plugin::Plugin;
use base64ct::{Base64, Encoding};
use host::tls::{ClientCertificate, Trust};
use host::url::Url;
use object::{Value, value, yaml};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use redact::Secret;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Where a pod's service account is mounted (`rest.InClusterConfig` in client-go).
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The lists of a kubeconfig, and what each of them defines.
const LISTS: [(&str, &str); 3] = [("clusters", "cluster"), ("users", "user"), ("contexts", "context")];

/// The cluster extension that is passed to credential plugins.
const PLUGIN_EXTENSION: &str = "client.authentication.k8s.io/exec";

/// Auth providers that were removed from kubectl, and the plugins that replace them.
const REMOVED_PROVIDERS: [(&str, &str); 2] = [("gcp", "gke-gcloud-auth-plugin"), ("azure", "kubelogin")];

/// Characters that are illegal in a header name, and `%` (`headerKeyEscape` in client-go's `transport`).
const HEADER_KEY_ESCAPES: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'%')
    .add(b'(')
    .add(b')')
    .add(b',')
    .add(b'/')
    .add(b':')
    .add(b';')
    .add(b'<')
    .add(b'=')
    .add(b'>')
    .add(b'?')
    .add(b'@')
    .add(b'[')
    .add(b'\\')
    .add(b']')
    .add(b'{')
    .add(b'}');

/// Selects a cluster and says how to connect to it.
#[derive(Clone, Debug, Default)]
pub struct ClientConfig {
    /// The kubeconfig files, in order of precedence.
    pub kubeconfigs: Vec<PathBuf>,
    /// Whether a missing file is an error, as it is for `--kubeconfig`.
    pub all_must_exist: bool,
    /// Overrides `current-context`.
    pub context: Option<String>,
    /// Whether to fall back to the pod's service account if no context is selected.
    pub in_cluster: bool,
    pub request_timeout: Duration,
    pub impersonate: Impersonation,
}

/// Overrides `as` and `as-groups` of the kubeconfig's user, like kubectl's `--as` and `--as-group`.
#[derive(Clone, Debug, Default)]
pub struct Impersonation {
    pub user: Option<String>,
    pub groups: Vec<String>,
}

impl Impersonation {
    /// Replaces the `Impersonate-*` headers for which it has values, and keeps the others.
    pub(super) fn apply(&self, headers: &mut Vec<(String, String)>) {
        for (name, values) in
            [("Impersonate-User", self.user.as_slice()), ("Impersonate-Group", &self.groups)]
        {
            if !values.is_empty() {
                headers.retain(|(known, _)| known != name);
                headers.extend(values.iter().map(|value| (name.to_owned(), value.clone())));
            }
        }
    }
}

/// A context with its cluster and user.
pub(super) struct ResolvedContext {
    /// `None` for the pod's service account.
    pub name: Option<String>,
    /// Empty if the context names none.
    pub namespace: String,
    pub server: Url,
    /// `proxy-url`, which overrides the proxy variables.
    pub proxy: Option<Url>,
    /// `tls-server-name`, or empty.
    pub server_name: String,
    pub trust: Trust,
    pub compresses: bool,
    pub user: User,
}

#[derive(Default)]
pub(super) struct User {
    pub credentials: Credentials,
    pub certificate: Option<ClientCertificate>,
    /// The `Impersonate-*` headers.
    pub impersonation: Vec<(String, String)>,
}

/// Credentials other than a static client certificate.
#[derive(Default)]
pub(super) enum Credentials {
    #[default]
    None,
    Token(Secret),
    /// A file that is reread periodically, and the token to use while it is unreadable.
    TokenFile(PathBuf, Secret),
    Password(String, Secret),
    Plugin(Box<Plugin>),
}

/// Returns the kubeconfigs that kubectl reads without `--kubeconfig`.
pub fn default_kubeconfigs() -> Vec<PathBuf> {
    let home = std::env::var_os("HOME").or_else(|| std::env::var_os("USERPROFILE"));
    listed_or_in_home(std::env::var_os("KUBECONFIG"), home.filter(|home| !home.is_empty()).map(PathBuf::from))
}

fn listed_or_in_home(variable: Option<OsString>, home: Option<PathBuf>) -> Vec<PathBuf> {
    let listed: Vec<PathBuf> =
        variable.iter().flat_map(std::env::split_paths).filter(|path| !path.as_os_str().is_empty()).collect();
    if listed.is_empty() { home.map(|home| home.join(".kube/config")).into_iter().collect() } else { listed }
}

/// Returns the kind and name of every cluster, user and context in those kubeconfigs that can be read.
pub(super) fn defined_names(paths: &[PathBuf]) -> BTreeSet<(&'static str, String)> {
    let files = paths.iter().filter_map(|path| File::parse(path, &std::fs::read(path).ok()?).ok());

    let mut names = BTreeSet::new();
    for file in files.flatten() {
        for (list, kind) in LISTS {
            names
                .extend(file.config[list].items().iter().map(|entry| (kind, entry["name"].str().to_owned())));
        }
    }
    names
}

impl ClientConfig {
    /// Returns whether this process runs in a pod of the selected cluster, and can therefore reach its pods and Services.
    pub fn is_own_cluster(&self) -> bool {
        self.in_cluster && resolve(self).is_ok_and(|context| context.name.is_none())
    }

    /// Returns the names of all contexts in the kubeconfigs.
    pub fn context_names(&self) -> Result<Vec<String>, OpenError> {
        Ok(context_names(&read_files(self)?))
    }
}

fn read_files(config: &ClientConfig) -> Result<Vec<File>, OpenError> {
    let mut files = Vec::new();
    for path in &config.kubeconfigs {
        match std::fs::read(path) {
            Ok(bytes) => files.extend(File::parse(path, &bytes)?),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                if config.all_must_exist {
                    return Err(OpenError::NoSuchFile { path: path.clone() });
                }
            }
            Err(error) => return Err(invalid(path, KubeconfigError::Unreadable(error))),
        }
    }
    Ok(files)
}

fn context_names(files: &[File]) -> Vec<String> {
    let mut known: Vec<String> = Vec::new();
    for name in files.iter().flat_map(|file| file.config["contexts"].items()).map(|entry| entry["name"].str())
    {
        if !known.iter().any(|known| known == name) {
            known.push(name.to_owned());
        }
    }
    known
}

/// Reads the kubeconfigs and resolves the selected context.
pub(super) fn resolve(config: &ClientConfig) -> Result<ResolvedContext, OpenError> {
    let files = read_files(config)?;

    let current = files.iter().map(|file| file.config["current-context"].str()).find(|name| !name.is_empty());
    let context = config.context.as_deref().or(current);
    // Like kubectl, fall back to the service account even if an empty kubeconfig exists.
    if context.is_none() && config.in_cluster && Path::new(SERVICE_ACCOUNT).join("token").is_file() {
        return in_cluster();
    }
    if files.is_empty() {
        return Err(OpenError::NoKubeconfig { searched: config.kubeconfigs.clone() });
    }

    let known = context_names(&files);
    let paths = files.iter().map(|file| file.path.display().to_string()).collect::<Vec<_>>().join(", ");
    let Some(context) = context else { return Err(OpenError::NoCurrentContext { paths, known }) };
    let Some(entry) = find(&files, "context", context) else {
        return Err(OpenError::NoSuchContext { paths, context: context.to_owned(), known });
    };

    let named = |kind: &'static str, name: &str| {
        let missing = || entry.invalid(EntryError::DanglingReference { kind, name: name.to_owned() });
        find(&files, kind, name).ok_or_else(missing)
    };
    let cluster = named("cluster", entry.text("cluster")?)?;
    let user = match entry.text("user")? {
        "" => None,
        name => Some(named("user", name)?),
    };

    let namespace = entry.text("namespace")?.to_owned();
    Ok(ResolvedContext { namespace, ..resolve_entries(context, &cluster, user.as_ref())? })
}

fn resolve_entries(
    context: &str,
    cluster: &Entry<'_>,
    user: Option<&Entry<'_>>,
) -> Result<ResolvedContext, OpenError> {
    let text = cluster.text("server")?;
    // Without a scheme it is plain HTTP, as for `rest.DefaultServerURL`.
    let server = Url::parse(text).or_else(|| Url::parse(&format!("http://{text}")));
    let server = server.filter(Url::is_http);
    let server = server.ok_or_else(|| cluster.invalid(EntryError::InvalidServer))?;

    let proxy = match cluster.text("proxy-url")? {
        "" => None,
        text => {
            let proxy =
                Url::parse(text).filter(|url| ["http", "https", "socks5"].contains(&url.scheme.as_str()));
            Some(proxy.ok_or_else(|| cluster.invalid(EntryError::InvalidProxyUrl))?)
        }
    };

    let mut trust = Trust::default();
    if server.is_secure() {
        trust = Trust {
            ca_bundle: cluster.data("certificate-authority")?,
            insecure_skip_verify: cluster.flag("insecure-skip-tls-verify")?,
        };
        if trust.insecure_skip_verify && trust.ca_bundle.is_some() {
            return Err(cluster.invalid(EntryError::CaWithSkipVerify));
        }
    }

    let server_name = cluster.text("tls-server-name")?.to_owned();
    let compresses = !cluster.flag("disable-compression")?;
    let mut resolved = ResolvedContext {
        name: Some(context.to_owned()),
        namespace: String::new(),
        server,
        proxy,
        server_name,
        trust,
        compresses,
        user: User::default(),
    };

    if let Some(user) = user {
        let info = || cluster_info(cluster, &resolved);
        resolved.user = User {
            credentials: user.credentials(&info)?,
            certificate: user.client_certificate()?,
            impersonation: user.impersonation()?,
        };
    }

    // A client certificate replaces the plugin (`UpdateTransportConfig` in client-go's `exec`).
    if resolved.user.certificate.is_some() && matches!(resolved.user.credentials, Credentials::Plugin(_)) {
        resolved.user.credentials = Credentials::None;
    }
    Ok(resolved)
}

/// Returns the cluster information that is passed to a plugin (`rest.ConfigToExecCluster`).
fn cluster_info(cluster: &Entry<'_>, resolved: &ResolvedContext) -> Value {
    let mut info = value!({"server": resolved.server.to_string()});
    let mut set = |field: &str, value: Value| {
        if !value.is_empty() && value != false {
            info.set(&[field], value);
        }
    };
    set("tls-server-name", Value::from(&resolved.server_name));
    set("insecure-skip-tls-verify", Value::from(resolved.trust.insecure_skip_verify));
    if let Some(authorities) = &resolved.trust.ca_bundle {
        set("certificate-authority-data", Value::from(Base64::encode_string(authorities)));
    }
    set("proxy-url", cluster.value["proxy-url"].clone());
    set("disable-compression", Value::from(!resolved.compresses));
    let extensions = cluster.value["extensions"].items();
    let ours = extensions.iter().find(|extension| extension["name"] == PLUGIN_EXTENSION);
    info.set(&["config"], ours.map_or(Value::Null, |extension| extension["extension"].clone()));
    info
}

/// Builds the context from the pod's service account.
fn in_cluster() -> Result<ResolvedContext, OpenError> {
    let directory = Path::new(SERVICE_ACCOUNT);
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let host = variable("KUBERNETES_SERVICE_HOST");
    let port = variable("KUBERNETES_SERVICE_PORT");
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    let server = Url::parse(&format!("https://{host}:{port}"));
    let server = server.ok_or_else(|| invalid(directory, KubeconfigError::InvalidServiceAddress))?;
    // Without the file, client-go uses the system's certificate authorities.
    let trust =
        Trust { ca_bundle: std::fs::read(directory.join("ca.crt")).ok(), insecure_skip_verify: false };
    let credentials = Credentials::TokenFile(directory.join("token"), Secret::new(""));
    let user = User { credentials, ..User::default() };
    let server_name = String::new();
    let namespace =
        std::fs::read_to_string(directory.join("namespace")).unwrap_or_default().trim().to_owned();
    Ok(ResolvedContext {
        name: None,
        namespace,
        server,
        proxy: None,
        server_name,
        trust,
        compresses: true,
        user,
    })
}

/// One YAML document of a kubeconfig.
struct File {
    path: PathBuf,
    config: Value,
}

impl File {
    fn parse(path: &Path, bytes: &[u8]) -> Result<Vec<Self>, OpenError> {
        let text = text(bytes).ok_or_else(|| invalid(path, KubeconfigError::NotText))?;
        let documents = yaml::parse_all(&text).map_err(|error| {
            invalid(path, KubeconfigError::NotYaml { line: error.line, column: error.column })
        })?;
        let files: Vec<Self> =
            documents.into_iter().map(|config| Self { path: path.to_owned(), config }).collect();
        for file in &files {
            if file.config.as_map().is_none() {
                return Err(invalid(path, KubeconfigError::NotAMap));
            }
            for (list, kind) in LISTS {
                let names: Vec<&str> =
                    file.config[list].items().iter().map(|entry| entry["name"].str()).collect();
                if let Some(name) = names.iter().enumerate().find(|(at, name)| names[..*at].contains(name)) {
                    return Err(invalid(
                        path,
                        KubeconfigError::Duplicate { kind, name: (*name.1).to_owned() },
                    ));
                }
            }
        }
        Ok(files)
    }
}

/// Decodes UTF-8, or the UTF-16 that a Windows console writes.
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

fn invalid(path: &Path, source: KubeconfigError) -> OpenError {
    OpenError::Kubeconfig { path: path.to_owned(), source: Box::new(source) }
}

/// Finds a cluster, a user or a context by its name.
fn find<'a>(files: &'a [File], kind: &'static str, name: &str) -> Option<Entry<'a>> {
    let list = format!("{kind}s");
    files.iter().find_map(|file| {
        let entry = file.config[list.as_str()].items().iter().find(|entry| entry["name"] == name)?;
        Some(Entry { kind, name: entry["name"].str(), value: &entry[kind], path: &file.path })
    })
}

/// A cluster, a user or a context, and the file that defines it.
struct Entry<'a> {
    kind: &'static str,
    name: &'a str,
    value: &'a Value,
    path: &'a Path,
}

impl<'a> Entry<'a> {
    fn invalid(&self, source: EntryError) -> OpenError {
        invalid(self.path, KubeconfigError::Entry { kind: self.kind, name: self.name.to_owned(), source })
    }

    fn text(&self, field: &str) -> Result<&'a str, OpenError> {
        self.text_of(self.value, field)
    }

    fn text_of(&self, value: &'a Value, field: &str) -> Result<&'a str, OpenError> {
        let value = &value[field];
        let text = if value.is_null() { Some("") } else { value.as_str() };
        text.ok_or_else(|| self.invalid(EntryError::NotAString { field: field.to_owned() }))
    }

    fn flag(&self, field: &'static str) -> Result<bool, OpenError> {
        let value = &self.value[field];
        let flag = if value.is_null() { Some(false) } else { value.as_bool() };
        flag.ok_or_else(|| self.invalid(EntryError::NotABoolean { field }))
    }

    fn texts(&self, value: &'a Value, field: &'static str) -> Result<Vec<String>, OpenError> {
        let one = |item: &Value| item.as_str().map(str::to_owned);
        let texts: Option<Vec<String>> = value.items().iter().map(one).collect();
        let is_list = value.is_null() || value.as_list().is_some();
        texts.filter(|_| is_list).ok_or_else(|| self.invalid(EntryError::NotAStringList { field }))
    }

    fn file(&self, field: &str) -> Result<Option<PathBuf>, OpenError> {
        let name = self.text(field)?;
        Ok(Some(name).filter(|name| !name.is_empty()).map(|name| self.resolve_path(name)))
    }

    /// Resolves a path against the kubeconfig's directory.
    fn resolve_path(&self, name: &str) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(name)
    }

    /// Returns the decoded `FIELD-data`, or else the contents of the file that `FIELD` names.
    fn data(&self, field: &'static str) -> Result<Option<Vec<u8>>, OpenError> {
        let inline = self.text(&format!("{field}-data"))?;
        if !inline.is_empty() {
            return host::text::decode_base64(inline)
                .map(Some)
                .ok_or_else(|| self.invalid(EntryError::NotBase64 { field }));
        }
        let Some(path) = self.file(field)? else { return Ok(None) };
        let missing = |source| self.invalid(EntryError::UnreadableFile { field, path: path.clone(), source });
        std::fs::read(&path).map(Some).map_err(missing)
    }

    fn client_certificate(&self) -> Result<Option<ClientCertificate>, OpenError> {
        match (self.data("client-certificate")?, self.data("client-key")?) {
            (Some(certificate), Some(key)) => Ok(Some(ClientCertificate { certificate, key })),
            (Some(_), None) => Err(self.invalid(EntryError::MissingClientKey)),
            (None, _) => Ok(None),
        }
    }

    fn credentials(&self, cluster_info: &dyn Fn() -> Value) -> Result<Credentials, OpenError> {
        let token = self.text("token")?;
        let token_file = self.file("tokenFile")?;
        let name = self.text("username")?;
        let password = self.text("password")?;
        let plugin = &self.value["exec"];
        let provider = &self.value["auth-provider"];
        let has_password = !name.is_empty() || !password.is_empty();
        if has_password && (!token.is_empty() || token_file.is_some()) {
            return Err(self.invalid(EntryError::TokenWithPassword));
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
            return self.plugin(plugin, cluster_info).map(|plugin| Credentials::Plugin(Box::new(plugin)));
        }
        if !provider.is_null() {
            return self.provider(provider);
        }
        Ok(Credentials::None)
    }

    fn plugin(&self, exec: &'a Value, cluster_info: &dyn Fn() -> Value) -> Result<Plugin, OpenError> {
        // The plugin's error message may repeat its arguments and variables.
        redact::learn(exec);

        let command = self.text_of(exec, "command")?;
        // A bare name is looked up in `PATH`; a path is relative to the kubeconfig.
        let is_path = command.contains(std::path::MAIN_SEPARATOR);
        let command =
            if is_path { self.resolve_path(command).display().to_string() } else { command.to_owned() };
        let mut environment = Vec::new();
        for variable in exec["env"].items() {
            let name = self.text_of(variable, "name")?;
            let value = self.text_of(variable, "value")?;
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
            cluster: exec["provideClusterInfo"].bool().then(cluster_info),
        };
        plugin.validate().map_err(|error| self.invalid(EntryError::Plugin(error)))?;
        Ok(plugin)
    }

    /// Reads `auth-provider`. Only the cached `id-token` of `oidc` is supported; it is not refreshed.
    fn provider(&self, provider: &'a Value) -> Result<Credentials, OpenError> {
        let name = self.text_of(provider, "name")?;
        if name == "oidc" {
            return match self.text_of(&provider["config"], "id-token")? {
                "" => Err(self.invalid(EntryError::MissingIdToken)),
                token => Ok(Credentials::Token(Secret::new(token))),
            };
        }
        Err(self.invalid(match REMOVED_PROVIDERS.into_iter().find(|(removed, _)| *removed == name) {
            Some((name, plugin)) => EntryError::RemovedProvider { name, plugin },
            None => EntryError::UnknownProvider { name: name.to_owned() },
        }))
    }

    /// Returns the impersonation headers (`ImpersonatingRoundTripper` in client-go).
    fn impersonation(&self) -> Result<Vec<(String, String)>, OpenError> {
        let groups = self.texts(&self.value["as-groups"], "as-groups")?;
        let name = self.text("as")?;
        let uid = self.text("as-uid")?;
        let extra = &self.value["as-user-extra"];
        let mut headers = Vec::new();
        let mut add =
            |name: &str, value: &str| headers.push((format!("Impersonate-{name}"), value.to_owned()));
        if name.is_empty() {
            let is_alone = groups.is_empty() && uid.is_empty() && extra.is_empty();
            return if is_alone {
                Ok(headers)
            } else {
                Err(self.invalid(EntryError::ImpersonationWithoutUser))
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
            let key = utf8_percent_encode(key.as_str(), HEADER_KEY_ESCAPES);
            self.texts(values, "as-user-extra")?.iter().for_each(|value| add(&format!("Extra-{key}"), value));
        }
        Ok(headers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubeconfigs_are_found_as_kubectl_finds_them() {
        let home = || Some(PathBuf::from("/users/me"));
        assert_eq!(listed_or_in_home(None, home()), [Path::new("/users/me/.kube/config")]);
        assert_eq!(listed_or_in_home(Some(OsString::new()), home()), [Path::new("/users/me/.kube/config")]);
        let listed = std::env::join_paths(["/a", "", "/b"]).unwrap();
        assert_eq!(listed_or_in_home(Some(listed), home()), [Path::new("/a"), Path::new("/b")]);
        assert!(listed_or_in_home(None, None).is_empty());
    }
}
