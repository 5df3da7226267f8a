//! The parts of a scenario that its runs do not act on, for the coverage record.

mod objects;
mod table;
mod unmatched;

pub use unmatched::unknown_field;

use crate::{MODEL, Scenario, Settings};
use controlplane::{Clients, Component, Edition};
use object::{ObjectExt, Selector, Value};
use objects::{InputObject, Origin, fields_at};
use report::{Gap, GapKind};
use schema::Verb;
use std::collections::BTreeSet;

/// A row of the table: input that is ignored, unless one of the conditions holds.
struct Entry {
    input: Input,
    unless: &'static [Unless],
    reason: &'static str,
}

enum Input {
    /// Objects of these built-in kinds.
    Kinds(&'static [&'static str]),
    CustomResources,
    /// Initial objects whose resource a MutatingAdmissionPolicy names.
    InitialObjectsOfPolicies,
    /// The field at a path in the objects of a kind.
    Field(&'static str, &'static str),
    /// Like `Field`, but only if a step patches the field.
    Patched(&'static str, &'static str),
    /// Objects of a kind that pods require at these paths, and that the scenario lacks.
    Missing(&'static str, &'static [&'static str]),
    /// Clients that list or watch, whose selection misses background objects that have no stated namespace or labels.
    ClientsWithoutBackground,
    /// The feature gates with these names.
    Gates(fn(&str) -> bool),
    /// A setting, and whether the scenario has it.
    Setting(&'static str, fn(&Scenario) -> bool),
    /// The names that a function finds to match nothing.
    Unmatched(fn(&Survey<'_>) -> BTreeSet<String>),
}

enum Unless {
    /// The component is a real program.
    Real(Component),
    /// One of the user's programs runs. It may act on any object.
    Operator,
    /// One of the user's programs has a ServiceAccount.
    Account,
    /// This controller of the controller manager runs.
    Controller(&'static str),
    /// The scenario has an object of this kind.
    Kind(&'static str),
    Capacity,
    StandIns,
    NoKubelets,
    SecondEdition,
    Holds(fn(&Scenario) -> bool),
}

/// Returns what a scenario contains but its runs ignore. Such input does not change the exit code.
/// Objects that an operator creates during a run are not examined.
pub fn ignored_input(scenario: &Scenario, settings: &Settings) -> Vec<Gap> {
    // The objects of an observed load are only targets for its requests, and are not the user's input.
    let mut objects = InputObject::all_of(scenario);
    objects.retain(|object| scenario.observed.is_none() || !object.value.name().starts_with("observed-"));
    let survey = Survey { scenario, settings, objects };

    let entries = table::TABLE.iter().filter(|entry| !entry.unless.iter().any(|unless| survey.holds(unless)));
    let mut gaps: Vec<Gap> =
        entries.filter_map(|entry| gap(&survey.subjects(&entry.input), entry.reason)).collect();

    if is_real(scenario, Component::ControllerManager) {
        let is_too_new = |name: &&String| {
            !controlplane::is_known_gate(name, scenario.version) && !controlplane::is_capacity_gate(name)
        };
        let gates = scenario.gates.keys().filter(is_too_new).map(|name| format!("feature gate {name}"));
        gaps.extend(gap(
            &gates.collect(),
            &format!("real components of {} do not have it", scenario.version),
        ));
    }

    let unobserved = scenario.observed.iter().flat_map(|observed| &observed.ignored);
    gaps.extend(unobserved.map(|(subject, reason)| Gap::new(GapKind::NotSimulated, subject, reason)));
    gaps
}

/// Returns one gap for all subjects, because a dump may have thousands.
fn gap(subjects: &BTreeSet<String>, reason: &str) -> Option<Gap> {
    let first = subjects.first()?;
    let subject = if subjects.len() == 1 {
        first.clone()
    } else {
        format!("{first} and {} like it", subjects.len() - 1)
    };
    Some(Gap::new(GapKind::NotSimulated, subject, reason))
}

fn is_real(scenario: &Scenario, component: Component) -> bool {
    let mut programs = scenario.topology.components.iter();
    programs.any(|(name, program)| Component::of(name) == Some(component) && program != MODEL)
}

struct Survey<'a> {
    scenario: &'a Scenario,
    settings: &'a Settings,
    objects: Vec<InputObject>,
}

impl Survey<'_> {
    fn holds(&self, unless: &Unless) -> bool {
        let topology = &self.scenario.topology;
        match unless {
            Unless::Real(component) => is_real(self.scenario, *component),
            Unless::Operator => !topology.places.is_empty(),
            Unless::Account => topology.places.values().any(|place| place.account.is_some()),
            Unless::Controller(name) => {
                let is_named = |names: &Vec<String>| names.iter().any(|known| known == name);
                topology.controller_managers > 0
                    && topology.controllers.as_ref().is_none_or(is_named)
                    && !is_named(&topology.without_controllers)
            }
            Unless::Kind(kind) => self.objects.iter().any(|object| object.is(kind)),
            Unless::Capacity => topology.capacity.is_some(),
            Unless::StandIns => topology.stand_ins,
            Unless::NoKubelets => !topology.kubelets,
            Unless::SecondEdition => self.settings.edition != Some(Edition::First),
            Unless::Holds(holds) => holds(self.scenario),
        }
    }

    /// Names the parts of the scenario that are such input.
    fn subjects(&self, input: &Input) -> BTreeSet<String> {
        let named = |is_meant: &dyn Fn(&InputObject) -> bool| -> BTreeSet<String> {
            self.objects.iter().filter(|object| is_meant(object)).map(InputObject::describe).collect()
        };

        match input {
            Input::Kinds(kinds) => named(&|object| kinds.iter().any(|kind| object.is(kind))),
            Input::CustomResources => named(&|object| object.resource.is_none()),
            Input::InitialObjectsOfPolicies => {
                let mutated = self.mutated_resources();
                let is_mutated = |plural: &str| mutated.contains(plural) || mutated.contains("*");
                named(&|object| {
                    object.origin == Origin::Initial
                        && object.resource.is_some_and(|resource| {
                            &*resource.group != "admissionregistration.k8s.io" && is_mutated(&resource.plural)
                        })
                })
            }
            Input::Field(kind, path) => self.fields(kind, path, |_| true),
            Input::Patched(kind, path) => {
                self.fields(kind, path, |object| object.origin == Origin::Patch && object.is(kind))
            }
            Input::Missing(kind, paths) => self.missing(kind, paths),
            Input::ClientsWithoutBackground => {
                let clients =
                    self.scenario.topology.clients.iter().filter(|clients| self.misses_background(clients));
                clients.map(|clients| format!("the selection of client {}", clients.name)).collect()
            }
            Input::Gates(is_meant) => {
                let gates = self.scenario.gates.keys().filter(|name| is_meant(name));
                gates.map(|name| format!("feature gate {name}")).collect()
            }
            Input::Unmatched(find) => find(self),
            Input::Setting(name, is_set) => {
                is_set(self.scenario).then(|| (*name).to_owned()).into_iter().collect()
            }
        }
    }

    fn fields(
        &self,
        kind: &str,
        path: &'static str,
        is_meant: impl Fn(&InputObject) -> bool,
    ) -> BTreeSet<String> {
        let describe = |object: &InputObject| {
            let (field, _) = *fields_at(object.as_kind(kind)?, path).first()?;
            Some(format!("{field} of {}", object.describe()))
        };
        self.objects.iter().filter(|object| is_meant(object)).filter_map(describe).collect()
    }

    fn missing(&self, kind: &str, paths: &[&'static str]) -> BTreeSet<String> {
        let given = self.objects.iter().filter(|object| object.is(kind));
        let given: BTreeSet<String> = given.map(|object| object.value.full_name()).collect();

        let mut missing = BTreeSet::new();
        for object in &self.objects {
            let Some(pod) = object.as_kind("Pod") else { continue };
            for (_, reference) in paths.iter().flat_map(|path| fields_at(pod, path)) {
                let name = reference.get("secretName").unwrap_or(&reference["name"]).str();
                let full_name = format!("{}/{name}", object.value.namespace());

                // Every namespace of a real cluster has the ConfigMap with the CA.
                if !reference["optional"].bool() && name != "kube-root-ca.crt" && !given.contains(&full_name)
                {
                    missing.insert(format!("{kind} {}", full_name.escape_debug()));
                }
            }
        }
        missing
    }

    fn misses_background(&self, clients: &Clients) -> bool {
        let resource = clients.resource.group_resource().to_string();
        let capacity = self.scenario.topology.capacity.as_ref();
        let Some(population) = capacity.and_then(|capacity| capacity.objects.get(&resource)) else {
            return false;
        };

        matches!(clients.verb, Verb::List | Verb::Watch)
            && population.background > 0
            && population.namespaces.is_empty()
            && population.labels.is_null()
            && Selector::parse(&clients.label_selector)
                .is_ok_and(|labels| population.selected(&clients.namespace, &labels) == 0)
    }

    /// Returns the resources that the initial MutatingAdmissionPolicies change when they are created.
    fn mutated_resources(&self) -> BTreeSet<&str> {
        let policies =
            self.objects.iter().filter(|it| it.origin == Origin::Initial && it.is("MutatingAdmissionPolicy"));
        let rules =
            policies.flat_map(|policy| policy.value["spec"]["matchConstraints"]["resourceRules"].items());
        let on_creation = rules
            .filter(|rule| rule["operations"].items().iter().any(|it| matches!(it.str(), "CREATE" | "*")));
        on_creation.flat_map(|rule| rule["resources"].items()).map(Value::str).collect()
    }
}
