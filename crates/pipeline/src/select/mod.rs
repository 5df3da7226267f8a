//! `TYPE/NAME`, `--selector` and `--exclude-namespace`: parses them and finds the objects that they name.

mod dependencies;
mod exclusion;
mod reads;
mod scope;

pub(crate) use scope::{Scope, references};

use crate::failure::{Failure, did_you_mean};
use crate::files;
use crate::input::{namespaces_of, sample};
use object::{GroupResource, ObjectExt, Selector, Value};
use report::{Draft, Finding, Gap, GapKind, plural};
use schema::{KubernetesVersion, Schema};
use std::collections::BTreeSet;
use std::path::Path;
use view::{PodTemplate, View};

const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// The resources that connect a selected object to its pods, and that the type `all` stands for.
const WORKLOADS: [&str; 8] = [
    "cronjobs.batch",
    "daemonsets.apps",
    "deployments.apps",
    "jobs.batch",
    "pods",
    "replicasets.apps",
    "services",
    "statefulsets.apps",
];

/// What a report is limited to.
#[derive(Clone, Debug, Default)]
pub struct SelectionOptions {
    /// Types and names, as for `kubectl get`.
    pub objects: Vec<String>,
    pub selector: Option<LabelSelector>,
    pub exclude_namespace: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct LabelSelector {
    text: String,
    parsed: Selector,
}

pub fn parse_selector(text: &str) -> Result<LabelSelector, object::SelectorError> {
    Ok(LabelSelector { text: text.to_owned(), parsed: Selector::parse(text)? })
}

/// One object, or all objects of a type.
#[derive(Debug)]
struct Target {
    /// As the user typed it, such as `deploy`.
    type_name: String,
    name: Option<String>,
}

/// The validated options.
pub(crate) struct Selection {
    targets: Vec<Target>,
    selector: Option<LabelSelector>,
    excluded: BTreeSet<String>,
    /// The option or the field that names the excluded namespaces.
    excluded_by: &'static str,
}

impl SelectionOptions {
    /// `configured` has the excluded namespaces of the configuration file, which `--exclude-namespace` replaces.
    pub(crate) fn parse(&self, configured: &[String]) -> Result<Selection, Failure> {
        let targets = targets(&self.objects)?;
        // An unset variable yields an empty selector, which selects everything, as in kubectl.
        let selector = self.selector.clone().filter(|selector| !selector.parsed.is_everything());
        if selector.is_some() && targets.iter().any(|target| target.name.is_some()) {
            return Err(Failure::usage("--selector cannot be used with the name of an object").hint(
                "pass a resource type without a name, as in `seaworthy check deploy -l app=cart`, or remove \
                 --selector",
            ));
        }
        let (excluded, excluded_by) = match &self.exclude_namespace[..] {
            [] => (configured, "excludeNamespaces"),
            given => (given, "--exclude-namespace"),
        };
        let excluded = excluded.iter().filter(|name| !name.is_empty()).cloned().collect();
        Ok(Selection { targets, selector, excluded, excluded_by })
    }
}

/// Parses `TYPE/NAME...` or `TYPE[,TYPE...] [NAME...]`.
fn targets(words: &[String]) -> Result<Vec<Target>, Failure> {
    let Some((first, names)) = words.split_first() else { return Ok(Vec::new()) };

    let type_name = first.split(['/', ',']).next().unwrap_or_default();
    let is_file_name = Path::new(first)
        .extension()
        .is_some_and(|it| ["yaml", "yml", "json", "gz"].iter().any(|known| it == *known));
    let is_path = first == "-" || is_file_name || Path::new(first).exists();
    // A repository often has a directory `deploy/cart`, which must not keep users from naming the Deployment.
    let is_object = built_in(type_name).is_some()
        && !first.ends_with('/')
        && !Path::new(first).is_file()
        && (first.contains('/') || !names.is_empty());
    if is_path && !is_object {
        let kind = schema().find(type_name).map(|resource| &resource.kind).filter(|_| first == type_name);
        let as_type =
            kind.map(|kind| format!("to check all objects of this type, run `seaworthy check {kind}`"));
        return Err(Failure::usage(format!("{first:?} is a path, and files must be passed with -f"))
            .hint(format!("to check files, run `seaworthy check -f {}`", files::quoted(Path::new(first))))
            .with_hints(as_type));
    }

    let target = |type_name: &str, name: Option<&str>| {
        let is_valid =
            !type_name.is_empty() && name.is_none_or(|name| !name.is_empty() && !name.contains('/'));
        is_valid.then(|| Target { type_name: type_name.to_owned(), name: name.map(str::to_owned) })
    };
    let targets: Option<Vec<Target>> = if first.contains('/') {
        words.iter().map(|word| word.split_once('/').and_then(|(of, name)| target(of, Some(name)))).collect()
    } else if names.is_empty() {
        let types = if first == "all" { WORKLOADS.to_vec() } else { first.split(',').collect() };
        types.into_iter().map(|of| target(of, None)).collect()
    } else {
        first.split(',').flat_map(|of| names.iter().map(move |name| target(of, Some(name)))).collect()
    };

    targets.ok_or_else(|| {
        Failure::usage(format!("cannot parse {:?} as a list of Kubernetes objects", words.join(" ")))
            .hint(
                "use either TYPE/NAME for each object (deploy/cart svc/cart), or one TYPE and names (deploy \
                 cart checkout)",
            )
            .hint("select the namespace with -n NAMESPACE")
    })
}

fn schema() -> &'static Schema {
    Schema::for_version(KubernetesVersion::LATEST)
}

pub(crate) fn built_in(type_name: &str) -> Option<GroupResource> {
    schema().find(&type_name.to_lowercase()).map(schema::Resource::group_resource)
}

/// Finds a custom resource by a name in its CRD, or by the kind of objects whose CRD was not read.
fn custom(type_name: &str, view: &View) -> Option<GroupResource> {
    let (word, group) =
        type_name.split_once('.').map_or((type_name, None), |(word, group)| (word, Some(group)));
    let of_crds = view.list(CRDS).map(|crd| {
        let names = &crd["spec"]["names"];
        let words = [&names["singular"], &names["kind"]].into_iter().chain(names["shortNames"].items());
        (
            GroupResource::new(crd["spec"]["group"].str(), names["plural"].str()),
            words.map(Value::str).collect(),
        )
    });
    let of_objects =
        view.resources().map(|it| (it.clone(), view.list(it).take(1).map(ObjectExt::kind).collect()));
    let is_called = |(resource, words): &(GroupResource, Vec<&str>)| {
        group.is_none_or(|group| *resource.group == *group)
            && words.iter().chain([&&*resource.resource]).any(|known| known.eq_ignore_ascii_case(word))
    };
    of_crds.chain(of_objects).find(is_called).map(|(resource, _)| resource)
}

fn unknown_type(type_name: &str, view: &View) -> Failure {
    let built_in = schema().resources_by_default();
    let built_in = built_in.flat_map(|it| [&it.plural, &it.singular].into_iter().chain(&it.short_names));
    let known = built_in.chain(view.resources().map(|it| &it.resource)).map(|name| &**name);
    let pods = view.list("pods").map(|pod| rules::workload_of(view, pod));
    let workload = pods.into_iter().find(|workload| workload.name == type_name);
    let workload = workload.map(|it| format!("did you mean {}/{}?", it.kind.to_lowercase(), it.name));
    Failure::usage(format!("unknown resource type {type_name:?}"))
        .with_hints(workload.or_else(|| did_you_mean(type_name, known)))
        .hint(
            "pass an object as TYPE/NAME, such as deploy/cart, or pass files with -f PATH; `kubectl \
             api-resources` lists the types",
        )
}

impl Selection {
    pub(crate) fn names_objects(&self) -> bool {
        !self.targets.is_empty() || self.selector.is_some()
    }

    /// Finds the selected objects, and describes the selection in the notes of the draft.
    ///
    /// # Errors
    /// If the selection matches nothing, because the result would look like a pass.
    pub(crate) fn resolve<'a>(&'a self, view: &'a View, draft: &mut Draft) -> Result<Scope<'a>, Failure> {
        self.note_exclusions(view, draft)?;
        draft.source.namespaces.retain(|name| !self.excludes(name));
        if !self.names_objects() {
            return Ok(Scope::everything(view, &self.excluded));
        }

        let mut roots: Vec<&Value> = Vec::new();
        let mut unreadable = BTreeSet::new();
        for target in &self.targets {
            let resource = built_in(&target.type_name).or_else(|| custom(&target.type_name, view));
            let resource = resource.ok_or_else(|| unknown_type(&target.type_name, view))?;
            roots.extend(self.find(&resource, target.name.as_deref(), view)?);
            unreadable.extend(view.listed(&resource).err().filter(|unread| !unread.is_not_given));
        }

        if let (Some(selector), []) = (&self.selector, &self.targets[..]) {
            // A workload often has its labels only in its pod template, and may have no pods.
            let has_labels = |object: &&Value| {
                let of_pods = PodTemplate::in_spec(&object["spec"]).labels();
                selector.parsed.matches(object.labels())
                    || !of_pods.is_null() && selector.parsed.matches(of_pods)
            };
            let objects = view.snapshot().iter().map(|(_, object)| object);
            let is_candidate = |object: &&Value| {
                !["Event", "Namespace"].contains(&object.kind()) && self.includes(object, view)
            };
            roots.extend(objects.filter(is_candidate).filter(has_labels));
            let unread = WORKLOADS.iter().filter_map(|resource| view.listed(*resource).err());
            unreadable.extend(unread.filter(|unread| !unread.is_not_given));
        }

        let incomplete = unreadable.iter().map(|unread| format!("the selection may be incomplete: {unread}"));
        if roots.is_empty() {
            return Err(Failure::unchecked(format!("no objects match {}{}", self.describe(), place(view)))
                .with_hints(incomplete)
                .with_hints(self.label_hint(view)));
        }
        draft.problems.extend(incomplete.map(|message| Failure::unchecked(message).problem()));

        draft.source.narrow();
        let matched = plural(roots.len(), "matching object");
        draft
            .notes
            .push(format!("this report covers only {} ({matched}) and related objects", self.describe()));
        draft.gaps.push(Gap::new(
            GapKind::Excluded,
            format!("objects unrelated to {}", self.describe()),
            "the command line selects objects",
        ));

        Ok(Scope::from_roots(view, roots, &self.excluded))
    }

    /// Returns one gap for each excluded namespace, with the findings that it hides.
    pub(crate) fn exclusions(&self, view: &View, hidden: &[Finding]) -> Vec<Gap> {
        if self.excluded.is_empty() {
            return Vec::new();
        }

        let excluded = namespaces_of(view).into_iter().filter(|name| self.excluded.contains(*name));
        let gap = |name| {
            let findings = hidden.iter().filter(|finding| exclusion::namespace_of(&finding.object) == name);
            Gap::new(GapKind::Excluded, format!("namespace {name}"), format!("set by {}", self.excluded_by))
                .hiding(findings)
        };
        excluded.map(gap).collect()
    }

    pub(crate) fn excludes(&self, namespace: &str) -> bool {
        self.excluded.contains(namespace)
    }

    fn includes(&self, object: &Value, view: &View) -> bool {
        !self.excludes(object.namespace()) && !view.is_followed(object.namespace())
    }

    /// Returns the selected objects of one resource. A name that matches nothing is an error.
    fn find<'a>(
        &self,
        resource: &GroupResource,
        name: Option<&str>,
        view: &'a View,
    ) -> Result<Vec<&'a Value>, Failure> {
        let all: Vec<&Value> = view.list(resource).filter(|object| self.includes(object, view)).collect();
        let is_selected = |object: &&Value| {
            name.is_none_or(|name| object.name() == name)
                && self.selector.as_ref().is_none_or(|selector| selector.parsed.matches(object.labels()))
        };
        let found: Vec<&Value> = all.iter().copied().filter(is_selected).collect();
        let Some(name) = name.filter(|_| found.is_empty()) else { return Ok(found) };
        if let Some(unread) = view.listed(resource).err().filter(|unread| !unread.is_not_given) {
            return Err(Failure::unchecked(format!("cannot find {resource} {name:?}: {unread}")));
        }
        let names: BTreeSet<&str> = all.iter().map(|object| object.name()).collect();
        let names: Vec<&str> = names.into_iter().collect();
        let hint = did_you_mean(name, names.iter().copied()).unwrap_or_else(|| match &names[..] {
            [] if built_in(&resource.to_string()).is_none() => {
                format!(
                    "no {resource} were read; to make Seaworthy read them, pass the full resource name: \
                     {resource}/{name}"
                )
            }
            [] => format!("no {resource} were found"),
            names => format!("existing {resource}: {}", sample(names)),
        });
        Err(Failure::unchecked(format!("{resource} {name:?} not found{}", place(view))).hint(hint))
    }

    fn note_exclusions(&self, view: &View, draft: &mut Draft) -> Result<(), Failure> {
        if self.excluded.is_empty() {
            return Ok(());
        }
        let existing = namespaces_of(view);
        let by = self.excluded_by;
        let (found, missing): (Vec<&str>, Vec<&str>) =
            self.excluded.iter().map(String::as_str).partition(|name| existing.contains(name));
        if !found.is_empty() && found.len() == existing.len() {
            return Err(Failure::unchecked(format!("{by} excludes every namespace: {}", sample(&found)))
                .hint(format!("name fewer namespaces in {by}, so that at least one namespace is checked")));
        }
        if !found.is_empty() {
            draft.notes.push(format!("findings in {} are hidden by {by}", sample(&found)));
        }
        for name in missing {
            let hint = did_you_mean(name, existing.iter().copied()).map(|hint| format!("; {hint}"));
            draft.notes.push(format!("{by} {name} matches no namespace{}", hint.unwrap_or_default()));
        }
        Ok(())
    }

    /// Formats the selection as it would be typed.
    fn describe(&self) -> String {
        let of_target = |Target { type_name, name }: &Target| {
            name.as_ref().map_or_else(|| type_name.clone(), |name| format!("{type_name}/{name}"))
        };
        let selector =
            self.selector.iter().map(|selector| format!("-l {}", redact::shell_word(&selector.text)));
        self.targets.iter().map(of_target).chain(selector).collect::<Vec<_>>().join(" ")
    }

    /// Suggests an existing label that is close to one in the selector.
    fn label_hint(&self, view: &View) -> Option<String> {
        let selector = self.selector.as_ref()?;
        let labels = view.snapshot().iter().flat_map(|(_, object)| object.labels().entries());
        let labels: BTreeSet<String> =
            labels.map(|(key, value)| format!("{}={}", key.as_str(), value.str())).collect();
        let mut unknown =
            selector.text.split(',').filter(|term| term.contains('=') && !labels.contains(*term));
        let near = unknown.find_map(|term| did_you_mean(term, labels.iter().map(String::as_str)));
        Some(near.unwrap_or_else(|| "`kubectl get all -A --show-labels` shows the labels".to_owned()))
    }
}

fn place(view: &View) -> String {
    view.namespace().map(|namespace| format!(" in namespace {namespace}")).unwrap_or_default()
}
