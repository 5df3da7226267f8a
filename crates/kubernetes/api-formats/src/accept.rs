//! Content negotiation: selects the form and encoding of a response from the `Accept` header.
//!
//! Upstream: `pkg/endpoints/handlers/negotiation` of `k8s.io/apiserver` and `github.com/munnerz/goautoneg`.

use crate::presenter::{MetaVersion, NotAcceptable, OutputForm};

/// The encoding of a response body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Encoding {
    /// `application/json`
    #[default]
    Json,
    /// `application/yaml`
    Yaml,
    /// `application/vnd.kubernetes.protobuf`
    Protobuf,
}

impl Encoding {
    /// All encodings, in order of preference.
    pub const ALL: [Self; 3] = [Self::Json, Self::Yaml, Self::Protobuf];

    /// Returns the media type, which is also the `Content-Type` header.
    pub fn media_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Yaml => "application/yaml",
            Self::Protobuf => "application/vnd.kubernetes.protobuf",
        }
    }

    /// Returns whether this encoding can carry a stream of watch events.
    pub fn streams(self) -> bool {
        self != Self::Yaml
    }

    /// Returns the `Content-Type` header of a watch.
    pub fn watch_media_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Yaml => "application/yaml;stream=watch",
            Self::Protobuf => "application/vnd.kubernetes.protobuf;stream=watch",
        }
    }
}

/// The type of endpoint, which determines the available output forms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// One built-in object or its `status` or `scale`. Available whole, as metadata or as a table.
    Object,
    /// A list or watch of built-in objects.
    Collection,
    /// Reviews and other subresources, which have no table form.
    Action,
    /// Custom resources, whose whole objects have no protobuf form.
    Custom,
    /// Errors and documents that are not objects, which are never converted.
    Plain,
}

/// The result of content negotiation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Negotiated {
    pub encoding: Encoding,
    pub form: OutputForm,
    /// Whether the media type requests indented output.
    pub pretty: bool,
}

/// One entry of an `Accept` header.
#[derive(Clone, Debug, PartialEq)]
pub struct MediaRange<'a> {
    media_type: [&'a str; 2],
    quality: f32,
    parameters: Vec<(&'a str, &'a str)>,
}

/// The kind to which the client wants the response converted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Target<'a> {
    /// The parameter `g`.
    pub group: &'a str,
    /// The parameter `v`.
    pub version: &'a str,
    /// The parameter `as`.
    pub kind: &'a str,
}

impl MediaRange<'_> {
    fn covers(&self, encoding: Encoding) -> bool {
        let [ty, subtype] = self.media_type;
        match (ty, subtype) {
            ("*" | "application", "*") => true,
            _ => encoding.media_type().split_once('/') == Some((ty, subtype)),
        }
    }

    /// Returns the last value of a parameter.
    fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.iter().rfind(|(named, _)| *named == name).map(|(_, value)| *value)
    }

    /// Returns whether this entry matches a media type.
    pub(crate) fn names(&self, media_type: &str) -> bool {
        let [ty, subtype] = self.media_type;
        let (wanted, of) = media_type.split_once('/').unwrap_or((media_type, ""));
        matches!(ty, "*") && matches!(subtype, "*") || ty == wanted && (subtype == of || subtype == "*")
    }

    /// Returns the conversion target, if the entry has one.
    pub(crate) fn target(&self) -> Option<Target<'_>> {
        let [group, version, kind] = ["g", "v", "as"].map(|name| self.parameter(name));
        let wanted = group.is_some() || version.is_some() || kind.is_some();
        let [group, version, kind] = [group, version, kind].map(Option::unwrap_or_default);
        wanted.then_some(Target { group, version, kind })
    }
}

/// Parses an `Accept` header, most preferred entry first. Malformed entries are skipped.
pub fn clauses(header: &str) -> Vec<MediaRange<'_>> {
    let mut clauses: Vec<MediaRange<'_>> = header.split(',').filter_map(clause).collect();
    // Upstream's comparison is not a total order: a wildcard sorts after any entry it is compared with,
    // whatever its quality. The result therefore depends on the algorithm, and this is the one Go uses for up
    // to twelve entries.
    for at in 1..clauses.len() {
        let mut at = at;
        while at > 0 && comes_before(&clauses[at], &clauses[at - 1]) {
            clauses.swap(at, at - 1);
            at -= 1;
        }
    }
    clauses
}

fn comes_before(a: &MediaRange<'_>, b: &MediaRange<'_>) -> bool {
    let more_exact = |part: usize| a.media_type[part] != "*" && b.media_type[part] == "*";
    a.quality > b.quality || more_exact(0) || more_exact(1)
}

fn clause(text: &str) -> Option<MediaRange<'_>> {
    let mut parts = text.trim_matches(' ').split(';');
    let media_type = parts.next()?;
    let media_type = match media_type.split_once('/') {
        None | Some((_, "")) if media_type.trim_end_matches('/').trim_matches(' ') == "*" => ["*", "*"],
        None | Some((_, "")) => return None,
        Some((ty, subtype)) => {
            let (subtype, rest) = subtype.split_once('/').unwrap_or((subtype, ""));
            if !rest.is_empty() {
                return None;
            }
            [ty.trim_matches(' '), subtype.trim_matches(' ')]
        }
    };
    let mut clause = MediaRange { media_type, quality: 1.0, parameters: Vec::new() };
    for part in parts {
        let Some((name, value)) = part.split_once('=') else { continue };
        if value.is_empty() || value.trim_end_matches('=').contains('=') {
            continue;
        }
        match (name.trim_matches(' '), value.trim_end_matches('=')) {
            ("q", value) => clause.quality = value.parse().unwrap_or(0.0),
            (name, value) => clause.parameters.push((name, value.trim_matches(' '))),
        }
    }
    Some(clause)
}

/// Selects the first entry and encoding that `allows` accepts.
///
/// `allows` receives an encoding and the conversion target. `server_version` is the value that the `sv`
/// parameter may have. An empty header selects JSON.
pub fn choose<'a>(
    clauses: &'a [MediaRange<'a>],
    server_version: Option<&str>,
    allows: impl Fn(Encoding, Option<Target<'_>>) -> bool,
) -> Option<(&'a MediaRange<'a>, Encoding)> {
    let fits = |clause: &MediaRange<'_>, encoding: Encoding| {
        let stream = clause.parameter("stream").unwrap_or_default();
        let version = clause.parameter("sv").unwrap_or_default();
        clause.covers(encoding)
            && (stream.is_empty() || (stream == "watch" && encoding.streams()))
            && (version.is_empty() || server_version == Some(version))
            && allows(encoding, clause.target())
    };
    clauses
        .iter()
        .find_map(|clause| Encoding::ALL.into_iter().find(|it| fits(clause, *it)).map(|it| (clause, it)))
}

/// Negotiates the form of a response from the `Accept` header, which is `""` if absent.
///
/// # Errors
/// If no media type is acceptable. The message lists the supported ones.
pub fn negotiate(header: &str, endpoint: Endpoint) -> Result<Negotiated, NotAcceptable> {
    if header.is_empty() {
        return Ok(Negotiated::default());
    }
    let built_in = matches!(endpoint, Endpoint::Object | Endpoint::Collection | Endpoint::Action);
    if built_in && !router_accepts(header) {
        return Err(refused_by_router(endpoint == Endpoint::Collection));
    }
    let clauses = clauses(header);
    let server_version = (endpoint != Endpoint::Plain).then_some("v1");
    let allows = |encoding, target: Option<Target<'_>>| match target.map(|target| form(encoding, target)) {
        None => endpoint != Endpoint::Custom || encoding != Encoding::Protobuf,
        Some(None) => false,
        Some(Some(OutputForm::Table(_))) => !matches!(endpoint, Endpoint::Plain | Endpoint::Action),
        Some(Some(_)) => endpoint != Endpoint::Plain,
    };
    let (clause, encoding) = choose(&clauses, server_version, allows).ok_or_else(nothing_fits)?;
    let form = clause.target().and_then(|target| form(encoding, target)).unwrap_or_default();
    Ok(Negotiated { encoding, form, pretty: clause.parameter("pretty") == Some("1") })
}

/// Negotiates the form of a watch.
///
/// # Errors
/// As [`negotiate`], and also if the only acceptable encoding cannot be streamed.
pub fn negotiate_watch(header: &str, endpoint: Endpoint) -> Result<Negotiated, NotAcceptable> {
    let accepted = negotiate(header, endpoint)?;
    if accepted.encoding.streams() {
        return Ok(accepted);
    }
    Err(NotAcceptable::new(format!("{ONLY}{}", media_types(&STREAMING, WATCH))))
}

/// Returns the error for a client that accepts none of the encodings.
pub(crate) fn nothing_fits() -> NotAcceptable {
    NotAcceptable::new(format!("{ONLY}{}", media_types(&Encoding::ALL, "")))
}

const ONLY: &str = "only the following media types are accepted: ";
const WATCH: &str = ";stream=watch";
const STREAMING: [Encoding; 2] = [Encoding::Json, Encoding::Protobuf];

fn media_types(encodings: &[Encoding], suffix: &str) -> String {
    let types = encodings.iter().map(|encoding| format!("{}{suffix}", encoding.media_type()));
    types.collect::<Vec<_>>().join(", ")
}

/// Returns whether the router passes a request on to a built-in resource. The router ignores parameters and
/// supports no wildcard other than `*/*`.
///
/// Upstream: `matchesAccept` in `route.go` of `github.com/emicklei/go-restful`.
fn router_accepts(header: &str) -> bool {
    let types =
        header.split(',').map(|clause| clause.split(';').next().unwrap_or_default().trim_matches(' '));
    let known = |ty: &str| ty == "*/*" || Encoding::ALL.iter().any(|encoding| encoding.media_type() == ty);
    types.into_iter().any(known)
}

fn refused_by_router(is_collection: bool) -> NotAcceptable {
    let mut available = media_types(&Encoding::ALL, "");
    if is_collection {
        available = format!("{available}, {}", media_types(&STREAMING, WATCH));
    }
    NotAcceptable::by_router(format!("406: Not Acceptable\n\nAvailable representations: {available}"))
}

/// Returns the output form for a target, if it is available in this encoding.
fn form(encoding: Encoding, target: Target<'_>) -> Option<OutputForm> {
    let version = match (target.group, target.version) {
        ("meta.k8s.io", "v1") => MetaVersion::V1,
        ("meta.k8s.io", "v1beta1") => MetaVersion::V1Beta1,
        _ => return None,
    };
    match target.kind {
        "Table" if encoding != Encoding::Protobuf => Some(OutputForm::Table(version)),
        "PartialObjectMetadata" => Some(OutputForm::Metadata(version)),
        "PartialObjectMetadataList" => Some(OutputForm::MetadataList(version)),
        _ => None,
    }
}

/// Returns whether to indent JSON, based on the `pretty` query parameter or else on whether the user agent is
/// an interactive client.
pub fn wants_pretty(pretty: Option<&str>, user_agent: &str) -> bool {
    match pretty.filter(|text| !text.is_empty()) {
        Some(text) => matches!(text, "1" | "t" | "T" | "true" | "TRUE" | "True"),
        None => ["curl", "Wget", "Mozilla/5.0"].iter().any(|known| user_agent.starts_with(known)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::Value;

    const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";

    fn check(header: &str, endpoint: Endpoint, expected: &str) {
        let shown = match negotiate(header, endpoint) {
            Ok(Negotiated { encoding, form, pretty }) => {
                format!("{encoding:?} {form:?}{}", if pretty { " pretty" } else { "" })
            }
            Err(error) => error.to_string(),
        };
        assert_eq!(shown, expected, "{header}");
    }

    #[test]
    fn first_acceptable_clause_is_chosen() {
        use Endpoint::{Action, Collection, Custom, Object, Plain};
        let refused = "only the following media types are accepted: application/json, application/yaml, \
                       application/vnd.kubernetes.protobuf";
        let metadata = "application/vnd.kubernetes.protobuf;as=PartialObjectMetadata;v=v1;g=meta.k8s.io";
        check("", Object, "Json Whole");
        check("*/*", Object, "Json Whole");
        check("application/*", Custom, "Json Whole");
        check("*", Custom, "Json Whole");
        check("application/yaml", Object, "Yaml Whole");
        check("text/html, application/yaml;q=0.9, */*;q=0.8", Object, "Yaml Whole");
        check("application/yaml;q=0.5,application/json", Object, "Json Whole");
        check("application/json;pretty=1", Object, "Json Whole pretty");
        check("application/vnd.kubernetes.protobuf", Object, "Protobuf Whole");
        check("application/vnd.kubernetes.protobuf", Custom, refused);
        check("application/vnd.kubernetes.protobuf,application/json", Custom, "Json Whole");
        check("text/html", Custom, refused);
        check("text/html", Plain, refused);
        check(TABLE, Object, "Json Table(V1)");
        check(TABLE, Collection, "Json Table(V1)");
        check(TABLE, Action, refused);
        check(TABLE, Plain, refused);
        check(&format!("{TABLE},application/json"), Plain, "Json Whole");
        check("application/json;as=Table;v=v2;g=meta.k8s.io", Object, refused);
        check("application/json;as=Table;v=v2;g=meta.k8s.io,*/*", Object, "Json Whole");
        check("application/vnd.kubernetes.protobuf;as=Table;v=v1;g=meta.k8s.io", Object, refused);
        check("application/yaml;as=Table;v=v1beta1;g=meta.k8s.io", Object, "Yaml Table(V1Beta1)");
        check(metadata, Custom, "Protobuf Metadata(V1)");
        check("application/yaml;stream=watch", Object, refused);
        check("application/json;stream=watch", Object, "Json Whole");
    }

    #[test]
    fn built_in_kinds_return_the_routers_406_message() {
        let refused = "406: Not Acceptable\n\nAvailable representations: application/json, application/yaml, \
                       application/vnd.kubernetes.protobuf";
        check("text/html", Endpoint::Object, refused);
        check("application/*", Endpoint::Object, refused);
        let streams = ", application/json;stream=watch, application/vnd.kubernetes.protobuf;stream=watch";
        check("text/html", Endpoint::Collection, &format!("{refused}{streams}"));
        let status = negotiate("text/html", Endpoint::Object).expect_err("it is refused").status();
        assert_eq!([&status["details"], &status["reason"]], [&Value::map(), &Value::from("NotAcceptable")]);
    }

    #[test]
    fn a_watch_is_never_written_as_yaml() {
        let refused =
            negotiate_watch("application/yaml", Endpoint::Collection).expect_err("YAML has no sequence");
        assert_eq!(
            refused.to_string(),
            "only the following media types are accepted: application/json;stream=watch, \
             application/vnd.kubernetes.protobuf;stream=watch"
        );
        assert!(negotiate_watch(TABLE, Endpoint::Custom).is_ok());
    }

    #[test]
    fn pretty_printing_follows_query_and_user_agent() {
        assert!(wants_pretty(None, "curl/8.5"));
        assert!(!wants_pretty(Some("false"), "curl/8.5"));
        assert!(wants_pretty(Some("1"), "kubectl"));
        assert!(!wants_pretty(None, "kubectl/v1.36"));
    }
}
