//! Healthy, broken and lookalike clusters as text: what each check says about them.
//!
//! A case is `CHECK now=TIME` with a cluster in YAML and the answer. Words beside: `unread=RESOURCE` or
//! `unread=RESOURCE@NAMESPACE`, joined by `+`, for what could not be read; `within=NAMESPACE` for a look at one; `set.NAME=VALUE` for a parameter; `all` as the check runs all
//! of them. `server=VERSION` is the API server's, `until=TIME` the latest that "now" can be, `partial` says that of no resource all was given. `before now=TIME` gives the next case an earlier view.
//! `requested=GROUP/VERSION/RESOURCE/REMOVED_RELEASE`, joined by `+`, are the deprecated APIs in the API server's metrics.
//! `leases-listed=TIME` is the API server's time at the list of Leases, which only a live cluster has.

use std::collections::BTreeSet;

use object::{GroupResource, ObjectExt, Time, Value};
use report::{CheckResult, Outcome};
use rules::Parameters;
use testkit::{Case, each_file};
use view::{RequestedApi, Unread, View};

pub fn view(case: &Case) -> View {
    let now = case.text("now").unwrap_or("2026-03-02T12:00:00Z");
    let now = Time::parse(now).unwrap_or_else(|error| panic!("{}: {error}", case.at));
    let objects = object::yaml::parse_all(&case.input).unwrap_or_else(|error| panic!("{}: {error}", case.at));
    let is_within =
        |object: &Value| case.text("within").is_none_or(|only| ["", only].contains(&object.namespace()));
    let mut view = View::from_objects(objects.into_iter().filter(is_within), now);
    assert!(view.problems().is_empty(), "{}: {:?}", case.at, view.problems());

    if let Some(check) = rules::find(&case.command) {
        // Of a live cluster a check is given nothing but what it says it reads, and what Ingresses name.
        let is_read = |resource: &&GroupResource| {
            let name = resource.to_string();
            let is_custom = resource.group.contains('.') && !resource.group.ends_with(".k8s.io")
                || &*resource.group == "snapshot.storage.k8s.io";
            check.reads.contains(&&*name)
                || name == "storagebuckets.k8s.example.com"
                || is_custom && check.reads.contains(&"*.*")
        };
        let read = view.resources().filter(is_read).flat_map(|resource| view.list(resource));
        view = View::from_objects(read.cloned().collect::<Vec<_>>(), now);
    }

    if let Some(only) = case.text("within") {
        view = view.with_namespace(only);
    }
    if let Some(latest) = case.text("until") {
        view = view.up_to(Time::parse(latest).unwrap_or_else(|error| panic!("{}: {error}", case.at)));
    }
    if let Some(listed) = case.text("leases-listed") {
        view = view.with_leases_listed_at(
            Time::parse(listed).unwrap_or_else(|error| panic!("{}: {error}", case.at)),
        );
    }
    if let Some(server) = case.text("server") {
        view = view.with_kubernetes_version(server);
    }
    if let Some(requested) = case.text("requested") {
        let api = |text: &str| {
            let mut parts = text.split('/').map(str::to_owned);
            let [group, version, resource, removed_release] = [(); 4].map(|()| parts.next().unwrap());
            RequestedApi { group, version, resource, removed_release }
        };
        view = view.with_requested_deprecated_apis(Ok(requested.split('+').map(api).collect()));
    }

    if case.has("partial") {
        for resource in rules::ALL.iter().flat_map(|check| check.reads) {
            view = view.with_unread(Unread::not_given(*resource, "some were given", BTreeSet::new()));
        }
    }
    for unread in case.text("unread").into_iter().flat_map(|list| list.split('+')) {
        let (resource, namespace) = unread.split_once('@').map_or((unread, None), |(r, n)| (r, Some(n)));
        view = view.with_unread(
            Unread::new(resource, namespace, "forbidden").with_cause(view::UnreadCause::Forbidden),
        );
    }

    view
}

pub fn parameters(case: &Case) -> Parameters {
    let mut parameters = Parameters::default();
    for check in rules::ALL {
        for parameter in check.parameters {
            if let Some(value) = case.text(&format!("set.{}", parameter.name)) {
                parameters.set(&format!("{}.{}", check.name, parameter.name), value).unwrap();
            }
        }
    }
    parameters
}

fn summarize(result: &CheckResult) -> String {
    let mut lines = Vec::new();
    for finding in &result.findings {
        let owner = finding.owner.as_ref().map_or(String::new(), |owner| format!(" of {owner}"));
        let too_new = if finding.too_new { " (too new)" } else { "" };
        lines.push(format!("{} {} {}{owner}{too_new}", finding.outcome, finding.code, finding.object));
        lines.push(format!("  {}", finding.title));
        if finding.affected.len() > 1 {
            let affected: Vec<String> = finding.affected.iter().map(ToString::to_string).collect();
            lines.push(format!("  on {}", affected.join(", ")));
        }
        for evidence in &finding.evidence {
            let object = evidence.object.as_ref().map_or(String::new(), |object| format!("{object} "));
            let expected = evidence.expected.as_ref().map_or(String::new(), |e| format!(", expected {e}"));
            lines.push(format!("  read {object}{} = {}{expected}", evidence.path, evidence.observed));
        }
    }
    lines.extend(result.errors.iter().map(|error| format!("error {error}")));
    lines.extend(
        result
            .not_given
            .iter()
            .map(|lacking| format!("lacks {} {}", lacking.resource, lacking.objects.join(", "))),
    );
    // Every run of upgrade-readiness on files has these two notes, which the tests of the command line cover.
    let is_constant = |note: &&report::Note| {
        note.kind == report::NoteKind::DataAge || note.text.ends_with("the input does not have it")
    };
    lines.extend(result.notes.iter().filter(|note| !is_constant(note)).map(|note| format!("note {note}")));
    match (&result.skipped, result.outcome) {
        (Some(reason), _) => lines.push(format!("skip: {reason}")),
        (None, Outcome::Pass) => lines.push("pass".to_owned()),
        _ => {}
    }
    lines.join("\n") + "\n"
}

/// Runs the checks that a case asks for.
fn run(case: &Case, view: &View, previous: Option<&View>) -> Vec<CheckResult> {
    if case.command == "all" {
        return rules::run_all(view, previous, &parameters(case), &[]);
    }
    let check = rules::find(&case.command).unwrap_or_else(|| case.unknown());
    vec![check.run(view, previous, &parameters(case))]
}

#[test]
fn checks_match_the_fixtures_and_every_code_is_covered() {
    let mut shown = BTreeSet::new();
    let mut understated = BTreeSet::new();
    each_file("tests/fixtures", |file| {
        let mut before = None;
        file.check(|case| {
            let view = view(case);
            if case.command == "before" {
                before = Some(view);
                return "remembered\n".to_owned();
            }
            let results = run(case, &view, before.take().as_ref());
            let worse = results.iter().flat_map(|result| &result.findings).filter(|finding| {
                let (_, rule) = rules::find_rule(&finding.code).expect("a rule has the code");
                finding.outcome > rule.code.outcome()
            });
            understated.extend(worse.map(|finding| finding.code.clone()));
            shown.extend(
                results.iter().flat_map(|result| &result.findings).map(|finding| finding.code.clone()),
            );
            match results.as_slice() {
                [result] => summarize(result),
                results => {
                    results.iter().map(|result| format!("{}:\n{}", result.name, summarize(result))).collect()
                }
            }
        });
    });
    assert!(understated.is_empty(), "findings do worse than their rules say: {understated:?}");
    // Manifests are validated by an API server, which the tests of the command line have.
    shown.extend(rules::manifests::CHECK.rules.iter().map(|rule| rule.code.to_string()));
    // Those tests also have kubelets and a Prometheus.
    shown.extend(rules::find("usage-health").unwrap().rules.iter().map(|rule| rule.code.to_string()));
    // The modules `calls`, `logs`, `stages` and `traffic` show these.
    shown.extend(rules::find("call-health").unwrap().rules.iter().map(|rule| rule.code.to_string()));
    let of_modules = [
        "CLASS_NONE",
        "POD_IP_DUPLICATE",
        "POD_LOGS_ERRORS",
        "OBJECT_STUCK_DELETING",
        "SECRET_CHANGED",
        "SERVICE_ENDPOINT_GONE",
        "SERVICE_PORT_UNDECLARED",
        "SERVICE_SELECTS_TOO_MUCH",
        "VARIABLE_DEFINED_TWICE",
        "WORKLOAD_SCALED",
    ];
    shown.extend(of_modules.map(str::to_owned));
    // Each rule of the operator files has a test in its file.
    shown.extend(rules::RuleSet::operators().codes().into_iter().map(str::to_owned));
    let declared: BTreeSet<String> =
        rules::ALL.iter().flat_map(|check| check.rules).map(|rule| rule.code.to_string()).collect();
    let difference: Vec<&String> = declared.symmetric_difference(&shown).collect();
    assert!(difference.is_empty(), "declared but never shown, or shown but not declared: {difference:?}");
}
