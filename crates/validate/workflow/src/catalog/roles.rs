//! The least roles of a workflow: those that the commands of this program name for themselves, put together.

use super::Folder;
use ::workflow::expression::{Scope, text};
use ::workflow::run::render;
use ::workflow::{Action, Library, Plan, Step, Manifest};
use object::{Value, value, yaml};
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

/// Stands for the number of a run in the names of objects: a role that holds for all runs cannot name them.
const ANY: &str = "any-run";

/// Gives the roles, one for each namespace and one for what lies in none.
///
/// # Errors
/// When a step runs another program, of which nobody knows what it needs.
pub(super) fn of(
    library: &Library,
    workflow: &Manifest,
    given: &[(String, Value)],
) -> Result<Vec<Value>, String> {
    let directory = Folder::new()?;
    let scope = Scope::default()
        .with("execution.id", ANY)
        .with("execution.name", ANY)
        .with("execution.scheduledAt", "2026-01-01T00:00:00Z")
        .with("namespace", "default");
    let plan = Plan::new(library, workflow, given, &scope)?;
    let mut commands = Vec::new();
    gather(&plan.root, &scope, &directory, &mut commands)?;
    let mut rules: BTreeMap<(String, String), Vec<Value>> = BTreeMap::new();
    for words in commands {
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let asked = host::process::output(
            Command::new(program).args(&words[1..]).arg("--rbac"),
            Duration::from_secs(60),
        );
        let asked = asked.map_err(|error| error.to_string())?;
        if !asked.status.success() {
            return Err(format!("{}: {}", words.join(" "), String::from_utf8_lossy(&asked.stderr).trim()));
        }
        for role in
            yaml::parse_all(&String::from_utf8_lossy(&asked.stdout)).map_err(|error| error.to_string())?
        {
            // A namespace that each run makes anew has no role yet.
            let namespace = role["metadata"]["namespace"].str();
            let place = match (role["kind"].str(), namespace.contains(ANY)) {
                (_, true) => ("ClusterRole".to_owned(), String::new()),
                (kind, false) => (kind.to_owned(), namespace.to_owned()),
            };
            let own = rules.entry(place).or_default();
            for mut rule in role["rules"].items().iter().cloned() {
                if rule["resourceNames"].items().iter().any(|name| name.str().contains(ANY)) {
                    rule.remove(&["resourceNames"]);
                }
                if !own.contains(&rule) {
                    own.push(rule);
                }
            }
        }
    }
    let role = |((kind, namespace), rules): ((String, String), Vec<Value>)| {
        let mut role = value!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": kind, "metadata": {"name": workflow.name.as_str()},
            "rules": rules.into_iter().collect::<Value>(),
        });
        if !namespace.is_empty() {
            role.set(&["metadata", "namespace"], namespace);
        }
        role
    };
    Ok(rules.into_iter().map(role).collect())
}

/// Gives an account of that name in a namespace, with the roles and what binds them to it.
pub(super) fn bound(name: &str, namespace: &str, roles: Vec<Value>) -> Vec<Value> {
    let subject = value!({"kind": "ServiceAccount", "name": name, "namespace": namespace});
    let account = value!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": namespace}});
    let with_binding = |role: Value| [binding(&role, name, subject.clone()), role];
    [account].into_iter().chain(roles.into_iter().flat_map(with_binding)).collect()
}

/// Gives a role to somebody.
pub(super) fn binding(role: &Value, name: &str, subject: Value) -> Value {
    let mut binding = value!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": format!("{}Binding", role["kind"].str()),
        "metadata": {"name": name},
        "roleRef": {
            "apiGroup": "rbac.authorization.k8s.io", "kind": role["kind"].clone(), "name": role["metadata"]["name"].clone(),
        },
        "subjects": [subject],
    });
    binding.set_or_omit(&["metadata", "namespace"], role["metadata"]["namespace"].clone());
    binding
}

/// Gathers the commands of steps, and writes the files that they name.
fn gather(
    steps: &[Step],
    scope: &Scope,
    directory: &Folder,
    commands: &mut Vec<Vec<String>>,
) -> Result<(), String> {
    for action in steps.iter().flat_map(|step| &step.actions) {
        match action {
            Action::Steps(inner) => gather(inner, scope, directory, commands)?,
            Action::Content(content) => {
                for file in content["files"].items() {
                    directory.write(file["path"].str(), &render(file["content"].str(), scope)?)?;
                }
            }
            Action::Run(container) => {
                let words = ["command", "args"].into_iter().flat_map(|field| container[field].items());
                let words = words.map(|word| {
                    let word = render(&text(word), scope)?;
                    let own = directory.join(&word);
                    Ok(if word.starts_with('/') && own.is_file() { own.display().to_string() } else { word })
                });
                let words: Vec<String> = words.collect::<Result<_, String>>()?;
                if words.first().is_none_or(|first| first != "seaworthy") {
                    return Err(
                        "it runs other programs, of which nobody knows here what they need".to_owned()
                    );
                }
                commands.push(words);
            }
            _ => {}
        }
    }
    Ok(())
}
