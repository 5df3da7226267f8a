//! The operations of a group-version in OpenAPI documents.
//!
//! Names, descriptions and parameters follow `registerResourceHandlers` in upstream's
//! `pkg/endpoints/installer.go` and, for custom resources, `pkg/controller/openapi/builder/builder.go` of
//! `apiextensions-apiserver`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schema::{Descriptions, Resource, Schema, Subresource, Verb};

pub(crate) type Paths<'a> = BTreeMap<String, Vec<Operation<'a>>>;

/// One method on one path.
#[derive(Debug)]
pub(crate) struct Operation<'a> {
    /// In lower case.
    pub(crate) method: &'static str,
    pub(crate) description: Cow<'a, str>,
    pub(crate) id: String,
    pub(crate) tag: String,
    /// The action and its (group, version, kind). `None` for discovery paths.
    pub(crate) action: Option<(&'static str, [&'a str; 3])>,
    pub(crate) parameters: Vec<Parameter<'a>>,
    pub(crate) body: Option<Body<'a>>,
    pub(crate) consumes: &'static [&'static str],
    pub(crate) produces: &'static [&'static str],
    pub(crate) returns: ResponseType<'a>,
    /// The success status codes with their names.
    pub(crate) codes: Codes,
}

/// A parameter in the path or the query.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Parameter<'a> {
    pub(crate) name: &'a str,
    pub(crate) in_path: bool,
    pub(crate) type_name: &'a str,
    pub(crate) text: Cow<'a, str>,
}

/// The body of a request.
#[derive(Debug)]
pub(crate) struct Body<'a> {
    pub(crate) of: Cow<'a, str>,
    pub(crate) required: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum ResponseType<'a> {
    /// An object of a type, by the type's short name.
    Type(Cow<'a, str>),
    Text,
    /// The response has no schema.
    Unspecified,
}

type Codes = &'static [(&'static str, &'static str)];

const OK: (&str, &str) = ("200", "OK");
const CREATED: (&str, &str) = ("201", "Created");
const ACCEPTED: (&str, &str) = ("202", "Accepted");
pub(super) const CREATE_CODES: Codes = &[OK, CREATED, ACCEPTED];
pub(super) const UPDATE_CODES: Codes = &[OK, CREATED];
pub(super) const DELETE_CODES: Codes = &[OK, ACCEPTED];

const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const MEDIA: &[&str] = &["application/json", "application/yaml", PROTOBUF];
const STREAMS: &[&str] = &[
    "application/json",
    "application/yaml",
    PROTOBUF,
    "application/json;stream=watch",
    "application/vnd.kubernetes.protobuf;stream=watch",
];
const LOG_MEDIA: &[&str] = &["text/plain", "application/json", "application/yaml", PROTOBUF];
pub(super) const CUSTOM_MEDIA: &[&str] = &["application/json", "application/yaml"];
const ANYTHING: &[&str] = &["*/*"];
const PATCHES: &[&str] = &[
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];
pub(super) const CUSTOM_PATCHES: &[&str] =
    &["application/json-patch+json", "application/merge-patch+json", "application/apply-patch+yaml"];

/// Parameters of lists and watches.
pub(super) const LIST: &[&str] = &[
    "allowWatchBookmarks",
    "continue",
    "fieldSelector",
    "labelSelector",
    "limit",
    "resourceVersion",
    "resourceVersionMatch",
    "sendInitialEvents",
    "shardSelector",
    "timeoutSeconds",
    "watch",
];
pub(super) const DELETE: &[&str] = &[
    "dryRun",
    "gracePeriodSeconds",
    "ignoreStoreReadErrorWithClusterBreakingPotential",
    "orphanDependents",
    "propagationPolicy",
];
pub(super) const WRITE: &[&str] = &["dryRun", "fieldManager", "fieldValidation"];

/// Kinds for which a delete returns the object instead of a `Status` (`ReturnDeletedObject` upstream).
pub const RETURN_DELETED: [&str; 18] = [
    "csidrivers",
    "csinodes",
    "deviceclasses",
    "devicetaintrules",
    "persistentvolumeclaims",
    "persistentvolumes",
    "pods",
    "podtemplates",
    "resourceclaims",
    "resourceclaimtemplates",
    "resourcepoolstatusrequests",
    "resourcequotas",
    "resourceslices",
    "serviceaccounts",
    "services",
    "storageclasses",
    "volumeattachments",
    "volumeattributesclasses",
];

/// Looks up the descriptions of parameters.
#[derive(Clone, Copy)]
pub(crate) struct ParameterDescriptions<'a>(pub(crate) &'a Descriptions);

/// Builds the operations of one resource.
struct RouteBuilder<'a> {
    schema: &'a Schema,
    texts: ParameterDescriptions<'a>,
    /// The part of an operation ID after the verb, such as `AppsV1`.
    title: String,
    tag: String,
    resource: &'a Resource,
}

/// Lists the paths of a built-in group-version.
pub(crate) fn built_in<'a>(
    schema: &'static Schema,
    group: &'a str,
    version: &'a str,
    resources: impl Iterator<Item = &'static Resource>,
) -> Paths<'a> {
    let mut paths = Paths::new();
    let root = root(group, version);
    let title = title(group, Some(version));
    let tag = tag(group, Some(version));
    paths.insert(
        format!("{root}/"),
        vec![discovery(
            "get available resources",
            format!("get{title}APIResources"),
            tag.clone(),
            "meta.v1.APIResourceList",
        )],
    );
    for resource in resources {
        let maker = RouteBuilder {
            schema,
            texts: ParameterDescriptions(schema.descriptions()),
            title: title.clone(),
            tag: tag.clone(),
            resource,
        };
        maker.collection(&root, &mut paths);
        maker.item(&root, &mut paths);
        for sub in &resource.subresources {
            maker.subresource(&root, sub, &mut paths);
        }
    }
    paths
}

/// Creates the operation of a discovery path.
pub(crate) fn discovery<'a>(description: &'a str, id: String, tag: String, of: &'a str) -> Operation<'a> {
    Operation {
        method: "get",
        description: description.into(),
        id,
        tag,
        action: None,
        parameters: Vec::new(),
        body: None,
        consumes: MEDIA,
        produces: MEDIA,
        returns: ResponseType::Type(of.into()),
        codes: &[OK],
    }
}

/// Returns the path prefix of a group-version.
pub(crate) fn root(group: &str, version: &str) -> String {
    if group.is_empty() { format!("/api/{version}") } else { format!("/apis/{group}/{version}") }
}

/// Returns the name of a group or group-version in operation IDs, such as `RbacAuthorizationV1`.
pub(crate) fn title(group: &str, version: Option<&str>) -> String {
    let group = if group.is_empty() { "core" } else { group.strip_suffix(".k8s.io").unwrap_or(group) };
    operation_name(group, true) + &version.map(|version| operation_name(version, true)).unwrap_or_default()
}

/// Returns the tag of a group's, or a group-version's, operations: `rbacAuthorization_v1`.
pub(crate) fn tag(group: &str, version: Option<&str>) -> String {
    let group = if group.is_empty() { "core" } else { group.strip_suffix(".k8s.io").unwrap_or(group) };
    operation_name(group, false)
        + &version.map(|version| format!("_{}", operation_name(version, false))).unwrap_or_default()
}

/// Removes invalid characters and capitalizes the letter after each (`ToValidOperationID`).
fn operation_name(text: &str, mut capitalize: bool) -> String {
    let mut name = String::with_capacity(text.len());
    for (index, letter) in text.char_indices() {
        if letter.is_alphabetic() || letter == '_' || (index > 0 && letter.is_numeric()) {
            if std::mem::take(&mut capitalize) {
                name.extend(letter.to_uppercase());
            } else {
                name.push(letter);
            }
        } else {
            capitalize = true;
        }
    }
    name
}

/// Converts a word to title case.
fn titled(word: &str) -> String {
    let mut letters = word.chars();
    letters
        .next()
        .map(|first| first.to_uppercase().chain(letters.flat_map(char::to_lowercase)).collect())
        .unwrap_or_default()
}

/// Returns the article before a kind, with the spaces around it (`GetArticleForNoun`).
pub(super) fn article(kind: &str) -> &'static str {
    if kind.ends_with('s') && !kind.ends_with("ss") {
        " "
    } else if kind.starts_with(['A', 'E', 'I', 'O', 'U', 'a', 'e', 'i', 'o', 'u']) {
        " an "
    } else {
        " a "
    }
}

impl<'a> ParameterDescriptions<'a> {
    /// Looks up query parameters by name, skipping those that the version lacks. Always includes `pretty`.
    pub(crate) fn query(self, names: &[&str]) -> Vec<Parameter<'a>> {
        let wanted = |parameter: &&schema::Parameter| {
            !parameter.in_path && (&*parameter.name == "pretty" || names.contains(&&*parameter.name))
        };
        self.0.parameters("*").filter(wanted).map(parameter).collect()
    }

    /// Returns the parameters of a patch, whose `fieldManager` can be required.
    pub(crate) fn patch(self) -> Vec<Parameter<'a>> {
        let mut parameters = self.query(&["dryRun", "fieldValidation", "force"]);
        parameters.extend(self.0.parameters("patch").map(parameter));
        parameters
    }

    /// Returns the path parameters. `named` is the kind whose name is in the path.
    pub(crate) fn in_path(self, namespaced: bool, named: Option<&str>) -> Vec<Parameter<'a>> {
        let mut found = Vec::new();
        if namespaced {
            found.extend(self.part("namespace"));
        }
        found.extend(named.map(|kind| Parameter {
            name: "name",
            in_path: true,
            type_name: "string",
            text: format!("name of the {kind}").into(),
        }));
        found
    }

    /// Looks up a path parameter by name.
    fn part(self, name: &'static str) -> Option<Parameter<'a>> {
        self.0.parameters("*").find(|parameter| parameter.in_path && &*parameter.name == name).map(parameter)
    }

    /// Returns the parameters of one use.
    fn of(self, use_of: &'a str) -> impl Iterator<Item = Parameter<'a>> {
        self.0.parameters(use_of).map(parameter)
    }
}

impl<'a> RouteBuilder<'a> {
    fn operation(
        &self,
        method: &'static str,
        action: &'static str,
        description: String,
        id: [&str; 2],
        kind: [&'a str; 3],
        returns: ResponseType<'a>,
    ) -> Operation<'a> {
        Operation {
            method,
            description: description.into(),
            id: format!("{}{}{}", id[0], self.title, id[1]),
            tag: self.tag.clone(),
            action: Some((action, kind)),
            parameters: Vec::new(),
            body: None,
            consumes: ANYTHING,
            produces: MEDIA,
            returns,
            codes: &[OK],
        }
    }

    fn query(&self, names: &[&str]) -> Vec<Parameter<'a>> {
        self.texts.query(names)
    }

    fn in_path(&self, named: Option<&str>) -> Vec<Parameter<'a>> {
        self.texts.in_path(self.resource.namespaced, named)
    }

    fn type_of(&self, group: &str, version: &str, kind: &str) -> ResponseType<'a> {
        let found = self.schema.type_for_kind(group, version, kind).and_then(schema::TypeRef::name);
        found.map_or(ResponseType::Unspecified, |name| ResponseType::Type(name.into()))
    }

    fn own_kind(&self) -> [&'a str; 3] {
        [&self.resource.group, &self.resource.version, &self.resource.kind]
    }

    /// Adds the operations on the collection.
    fn collection(&self, root: &str, paths: &mut Paths<'a>) {
        let resource = self.resource;
        let kind = &*resource.kind;
        let verbs = resource.verbs;
        let own = self.own_kind();
        let [namespaced, within] =
            if resource.namespaced { ["Namespaced", "/namespaces/{namespace}"] } else { ["", ""] };
        let object = self.type_of(&resource.group, &resource.version, kind);
        let list = self.type_of(&resource.group, &resource.version, &format!("{kind}List"));

        let watch = verbs.contains(Verb::Watch);
        let list_description = format!("list{} objects of kind {kind}", if watch { " or watch" } else { "" });
        let watch_description = format!(
            "watch individual changes to a list of {kind}. deprecated: use the 'watch' parameter with a list operation instead."
        );

        let listing = |name: [&str; 2], path: Vec<Parameter<'a>>| {
            let mut get = self.operation("get", "list", list_description.clone(), name, own, list.clone());
            get.parameters = [path, self.query(LIST)].concat();
            get.produces = STREAMS;
            get
        };
        let watching = |name: String, path: Vec<Parameter<'a>>| {
            let event = ResponseType::Type("meta.v1.WatchEvent".into());
            let mut get =
                self.operation("get", "watchlist", watch_description.clone(), ["watch", &name], own, event);
            get.parameters = [path, self.query(LIST)].concat();
            get.produces = STREAMS;
            get
        };

        let mut operations = Vec::new();
        if verbs.contains(Verb::List) {
            operations.push(listing(["list", &format!("{namespaced}{kind}")], self.in_path(None)));
        }

        if verbs.contains(Verb::Create) {
            let description = format!("create{}{kind}", article(kind));
            let mut post = self.operation(
                "post",
                "post",
                description,
                ["create", &format!("{namespaced}{kind}")],
                own,
                object.clone(),
            );
            post.parameters = [self.in_path(None), self.query(WRITE)].concat();
            post.body = body(&object);
            post.codes = CREATE_CODES;
            operations.push(post);
        }

        if verbs.contains(Verb::DeleteCollection) {
            let description = format!("delete collection of {kind}");
            let name = ["delete", &format!("Collection{namespaced}{kind}")];
            let status = ResponseType::Type("meta.v1.Status".into());
            let mut delete = self.operation("delete", "deletecollection", description, name, own, status);
            let selecting = LIST.iter().filter(|name| !matches!(**name, "watch" | "allowWatchBookmarks"));
            let names: Vec<&str> = DELETE.iter().chain(selecting).copied().collect();
            delete.parameters = [self.in_path(None), self.query(&names)].concat();
            delete.body = Some(Body { of: "meta.v1.DeleteOptions".into(), required: false });
            operations.push(delete);
        }

        let plural = &resource.plural;
        if !operations.is_empty() {
            paths.insert(format!("{root}{within}/{plural}"), operations);
        }
        if watch {
            let all = watching(format!("{namespaced}{kind}List"), self.in_path(None));
            paths.insert(format!("{root}/watch{within}/{plural}"), vec![all]);
        }

        // Namespaced resources can also be listed and watched across all namespaces.
        if resource.namespaced && verbs.contains(Verb::List) {
            let all = listing(["list", &format!("{kind}ForAllNamespaces")], Vec::new());
            paths.insert(format!("{root}/{plural}"), vec![all]);
            if watch {
                let all = watching(format!("{kind}ListForAllNamespaces"), Vec::new());
                paths.insert(format!("{root}/watch/{plural}"), vec![all]);
            }
        }
    }

    /// Adds the operations on a single object.
    fn item(&self, root: &str, paths: &mut Paths<'a>) {
        let resource = self.resource;
        let kind = &*resource.kind;
        let verbs = resource.verbs;
        let own = self.own_kind();
        let [namespaced, within] =
            if resource.namespaced { ["Namespaced", "/namespaces/{namespace}"] } else { ["", ""] };
        let name = format!("{namespaced}{kind}");
        let object = self.type_of(&resource.group, &resource.version, kind);

        let mut operations = self.reading_and_writing(verbs, "", &name, own, &object, kind);
        if verbs.contains(Verb::Delete) {
            let returned = if RETURN_DELETED.contains(&&*resource.plural) {
                object.clone()
            } else {
                ResponseType::Type("meta.v1.Status".into())
            };
            let description = format!("delete{}{kind}", article(kind));
            let mut delete =
                self.operation("delete", "delete", description, ["delete", &name], own, returned);
            delete.parameters = [self.in_path(Some(kind)), self.query(DELETE)].concat();
            delete.body = Some(Body { of: "meta.v1.DeleteOptions".into(), required: false });
            delete.codes = DELETE_CODES;
            operations.push(delete);
        }

        let path = format!("{within}/{}/{{name}}", resource.plural);
        if !operations.is_empty() {
            paths.insert(format!("{root}{path}"), operations);
        }

        if verbs.contains(Verb::Watch) {
            let description = format!(
                "watch changes to an object of kind {kind}. deprecated: use the 'watch' parameter with a list operation \
                 instead, filtered to a single item with the 'fieldSelector' parameter."
            );
            let event = ResponseType::Type("meta.v1.WatchEvent".into());
            let mut get = self.operation("get", "watch", description, ["watch", &name], own, event);
            get.parameters = [self.in_path(Some(kind)), self.query(LIST)].concat();
            get.produces = STREAMS;
            paths.insert(format!("{root}/watch{path}"), vec![get]);
        }
    }

    /// Returns the get, put and patch operations of an object or subresource. A subresource's name precedes
    /// `of` in descriptions.
    fn reading_and_writing(
        &self,
        verbs: schema::Verbs,
        of: &str,
        name: &str,
        kind: [&'a str; 3],
        object: &ResponseType<'a>,
        named: &str,
    ) -> Vec<Operation<'a>> {
        let parent = &self.resource.kind;
        let mut operations = Vec::new();
        if verbs.contains(Verb::Get) {
            let description = format!("read {of}the specified {parent}");
            let mut get = self.operation("get", "get", description, ["read", name], kind, object.clone());
            get.parameters = [self.in_path(Some(named)), self.query(&[])].concat();
            operations.push(get);
        }
        if verbs.contains(Verb::Update) {
            let description = format!("replace {of}the specified {parent}");
            let mut put = self.operation("put", "put", description, ["replace", name], kind, object.clone());
            put.parameters = [self.in_path(Some(named)), self.query(WRITE)].concat();
            put.body = body(object);
            put.codes = UPDATE_CODES;
            operations.push(put);
        }
        if verbs.contains(Verb::Patch) {
            let description = format!("partially update {of}the specified {parent}");
            let mut patch =
                self.operation("patch", "patch", description, ["patch", name], kind, object.clone());
            patch.parameters = [self.in_path(Some(named)), self.texts.patch()].concat();
            patch.body = Some(Body { of: "meta.v1.Patch".into(), required: true });
            patch.consumes = PATCHES;
            patch.codes = UPDATE_CODES;
            operations.push(patch);
        }
        operations
    }

    fn subresource(&self, root: &str, sub: &'a Subresource, paths: &mut Paths<'a>) {
        let resource = self.resource;
        let [namespaced, within] =
            if resource.namespaced { ["Namespaced", "/namespaces/{namespace}"] } else { ["", ""] };
        let parent = &resource.kind;
        let word = titled(&sub.name);
        let kind = [&*sub.group, &*sub.version, &*sub.kind];
        let path = format!("{root}{within}/{}/{{name}}/{}", resource.plural, sub.name);

        // Subresources such as exec and proxy take options instead of an object.
        if sub.kind.ends_with("Options") {
            self.connection(&path, sub, kind, paths);
            return;
        }

        let name = format!("{namespaced}{parent}{word}");
        let object = self.type_of(&sub.group, &sub.version, &sub.kind);
        let mut operations = self.reading_and_writing(
            sub.verbs,
            &format!("{} of ", sub.name),
            &name,
            kind,
            &object,
            &sub.kind,
        );

        if &*sub.name == "log" {
            for get in &mut operations {
                get.parameters.extend(self.texts.of("log"));
                get.returns = ResponseType::Text;
                get.produces = LOG_MEDIA;
            }
        }

        if sub.verbs.contains(Verb::Create) {
            let description = format!("create {} of{}{parent}", sub.name, article(parent));
            let mut post =
                self.operation("post", "post", description, ["create", &name], kind, object.clone());
            post.parameters = [self.in_path(Some(&sub.kind)), self.query(WRITE)].concat();
            post.body = body(&object);
            post.codes = CREATE_CODES;
            operations.push(post);
        }

        paths.insert(path, operations);
    }

    /// Adds a connect subresource. Proxies accept every method and subpaths.
    fn connection(&self, path: &str, sub: &'a Subresource, kind: [&'a str; 3], paths: &mut Paths<'a>) {
        const ALL: [&str; 7] = ["get", "post", "put", "delete", "head", "options", "patch"];
        let proxy = &*sub.name == "proxy";
        let namespaced = if self.resource.namespaced { "Namespaced" } else { "" };
        let parent = &self.resource.kind;
        let make = |suffix: &str, behind: Vec<Parameter<'a>>| {
            let methods = if proxy { &ALL[..] } else { &ALL[..2] };
            let one = |method: &&'static str| {
                let description =
                    format!("connect {} requests to {} of {parent}", method.to_uppercase(), sub.name);
                let name = format!("{}{namespaced}{parent}{}{suffix}", titled(method), titled(&sub.name));
                let mut it = self.operation(
                    method,
                    "connect",
                    description,
                    ["connect", &name],
                    kind,
                    ResponseType::Text,
                );
                let options = self.texts.of(&sub.kind).collect();
                it.parameters = [self.in_path(Some(&sub.kind)), options, behind.clone()].concat();
                it.produces = ANYTHING;
                it
            };
            methods.iter().map(one).collect()
        };
        paths.insert(path.to_owned(), make("", Vec::new()));
        if proxy {
            let behind = self.texts.part("path").into_iter().collect();
            paths.insert(format!("{path}/{{path}}"), make("WithPath", behind));
        }
    }
}

fn parameter(known: &schema::Parameter) -> Parameter<'_> {
    Parameter {
        name: &known.name,
        in_path: known.in_path,
        type_name: &known.type_name,
        text: (&*known.text).into(),
    }
}

pub(super) fn body<'a>(of: &ResponseType<'a>) -> Option<Body<'a>> {
    match of {
        ResponseType::Type(name) => Some(Body { of: name.clone(), required: true }),
        _ => None,
    }
}
