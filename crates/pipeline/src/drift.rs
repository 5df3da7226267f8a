//! The work of `drift`: reads what is declared and what is running, and compares them.

use crate::Frontend;
use crate::failure::Failure;
use crate::input::{Input, draft};
use crate::repository::describe_unrendered;
use drift::{
    Declaration, added_since, compare, declared_by_snapshot, declared_in_cluster, dry_run_requests,
    record_dry_runs, replaced_since,
};
use kubeclient::{Client, ClientConfig};
use object::ObjectExt;
use report::{Chapter, Draft, Headline, ObjectRef, Problem, ProblemKind, Report};
use source::{Caveats, Environment, Loaded, Options};
use std::path::{Path, PathBuf};
use view::View;

/// The fields are the arguments of the same names.
#[derive(Clone, Copy)]
pub struct DriftOptions<'a> {
    pub declared: &'a [PathBuf],
    pub since: Option<&'a Path>,
    pub allow_empty: bool,
    pub server_dry_run: bool,
}

/// Compares a cluster with the snapshot `since`, or with manifests, or else with its own Helm releases and last applied
/// configurations.
pub fn run(input: &Input, options: DriftOptions<'_>, frontend: &dyn Frontend) -> Result<Report, Failure> {
    let DriftOptions { declared: manifests, since, allow_empty, server_dry_run } = options;
    let Declared { mut declared, origins, unknown, caveats } = read(manifests, input)?;
    let earlier = since.map(|path| earlier(path, input)).transpose()?;
    let running = input.load_with_releases(frontend, None)?;
    adopt_generated_fields(&mut declared, &caveats, &running.view);

    let mut draft = draft("drift", &running, input, &[]);
    // Finding drift is the purpose of this command, so warnings fail it too.
    draft.strict = true;
    draft.headline = Headline::default().passed("No drift found").failed("Drift found");
    draft.problems.extend(unknown.into_iter().map(|what| Problem::new(ProblemKind::CouldNotLook, what)));

    let mut declared = match &earlier {
        Some(earlier) => declared_by_snapshot(&earlier.view),
        None if manifests.is_empty() => {
            let (declared, unreadable) = declared_in_cluster(&running.view);
            let problem = |what| Problem::new(ProblemKind::CouldNotLook, what);
            draft.problems.extend(unreadable.into_iter().map(problem));
            record_unread_declarations(&running.view, &mut draft);
            declared
        }
        None => declared,
    };

    if declared.is_empty() && allow_empty {
        // To a role that cannot even list workloads, every cluster looks empty.
        if let Some(unread) =
            running.view.listed("deployments.apps").err().filter(|unread| !unread.is_not_given)
        {
            return Err(Failure::unchecked(unread.to_string()));
        }
        draft.headline = draft.headline.clone().passed("Nothing was compared").allowing_empty();
    } else if declared.is_empty() && draft.problems.is_empty() {
        let hint = "pass the manifests to compare with, such as: seaworthy drift manifests/";
        let what =
            "nothing to compare with: found no Helm release and no last-applied-configuration annotation";
        return Err(Failure::usage(what).hint(hint));
    }

    if let Some(access) = input.live().filter(|_| server_dry_run) {
        merge(&access, &mut declared, &running, &mut draft, frontend)?;
    }

    let mut result = compare(&declared, &running.view);
    if declared.is_empty() && allow_empty {
        result = result.with_skipped("found no Helm release and no last applied configuration");
    }
    if let Some(earlier) = &earlier {
        result = result.with_findings(added_since(&earlier.view, &running.view));
        draft.notes.extend(replaced_since(&earlier.view, &running.view));
    }

    draft.chapters.push(Chapter::of_checks("drift", "Drift", [result]));
    earlier.as_ref().map_or(&origins, |earlier| &earlier.origins).locate(&mut draft.chapters);
    Ok(draft.conclude())
}

/// An object that was not read may hold a declaration, so the result is not proven.
fn record_unread_declarations(running: &View, draft: &mut Draft) {
    let omission = if running.listed("secrets").is_err_and(|unread| !unread.is_not_given) {
        "Helm releases are in Secrets, which could not be read"
    } else if running.unread().iter().any(|unread| !unread.is_not_given) {
        "some resources could not be read"
    } else {
        return;
    };

    draft.is_partial = true;
    draft.omission = Some(omission.to_owned());
}

#[derive(Default)]
struct Declared {
    declared: Vec<Declaration>,
    origins: source::Origins,
    /// What cannot be compared, one sentence each.
    unknown: Vec<String>,
    caveats: Caveats,
}

/// Reads the declared manifests. An unreadable file is an error, because skipping it would hide drift.
fn read(paths: &[PathBuf], input: &Input) -> Result<Declared, Failure> {
    if paths.is_empty() {
        return Ok(Declared::default());
    }
    let given = Environment::one(paths, &input.repository, input.namespace())?.objects()?;
    if let Some(error) = given.problems.first() {
        return Err(Failure::usage(error.to_string()).hint(
            "to compare a chart with your own values, run: helm template NAME ./chart -f VALUES | seaworthy drift -",
        ));
    }

    let mut unknown = describe_unrendered(&given.caveats.unrendered);
    let mut declared = Vec::new();
    for mut placed in given.objects {
        source::redact::redact(&mut placed.object);

        let name = ObjectRef::of(&placed.object);
        if given.caveats.with_placeholders.contains(&name)
            && source::repository::has_unknown_value(&placed.object)
        {
            unknown.push(format!("cannot compare {name}: it has a value that the repository does not show"));
        } else {
            declared.push(Declaration::new(placed.object, placed.place));
        }
    }
    Ok(Declared { declared, origins: given.origins, unknown, caveats: given.caveats })
}

/// Takes the fields that a chart generates from the cluster, because any value is right for them.
fn adopt_generated_fields(declared: &mut [Declaration], caveats: &Caveats, running: &View) {
    for Declaration { object, .. } in declared {
        let Some(fields) = caveats.generated.get(&ObjectRef::of(object)) else { continue };

        let resource = running.resource_of(schema::split_api_version(object.api_version()).0, object.kind());
        let namespaces = [object.namespace(), running.namespace().unwrap_or("default")];
        let Some(found) =
            namespaces.into_iter().find_map(|namespace| running.get(&resource, namespace, object.name()))
        else {
            continue;
        };

        for field in fields.iter().filter(|field| !field.get(found).is_null()) {
            *object = field.replace(object, field.get(found));
        }
    }
}

fn earlier(path: &Path, input: &Input) -> Result<Loaded, Failure> {
    let options = Options { namespace: input.namespace(), ..Options::default() };
    let loaded = source::read_path(path, &options)?;
    match loaded.problems.first() {
        Some(error) => Err(Failure::usage(error.to_string())),
        None => Ok(loaded),
    }
}

/// Sends the declarations to the cluster as server-side dry-run applies. Failures become a note.
fn merge(
    config: &ClientConfig,
    declared: &mut [Declaration],
    running: &Loaded,
    draft: &mut Draft,
    frontend: &dyn Frontend,
) -> Result<(), Failure> {
    let (indices, objects): (Vec<usize>, Vec<_>) = dry_run_requests(declared, &running.view)
        .into_iter()
        .map(|(at, resource, object)| (at, (resource, object)))
        .unzip();

    let client = frontend.block_on(Client::open(config))?;
    let responses = frontend.block_on(source::apply_dry(&client, &objects));
    draft.notes.extend(record_dry_runs(declared, indices.into_iter().zip(responses)));
    Ok(())
}
