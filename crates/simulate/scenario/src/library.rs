//! The built-in scenarios. Those of the corpus are named after their upstream issue.

mod evidence;

pub use evidence::{Evidence, evidence};

use crate::format::{ScenarioFile, Settings};
use crate::key::Key;

macro_rules! files {
    ($($path:literal $fix:literal,)*) => {
        &[$(($path, $fix, include_str!(concat!("../../../../scenarios/", $path, ".yaml")))),*]
    };
}

/// The files. Corpus scenarios fail as written; their fix, unless the bug is open, is listed here in the syntax of
/// run keys.
const FILES: &[(&str, &str, &str)] = files![
    "k8s-107457" "set.bump=1000000",
    "etcd-restored-endpoints" "",
    "k8s-120328" "set.forceDetach=false",
    "k8s-121793" "gate.NodeControllerLeaseCircuitBreaker=true",
    "k8s-129795" "gate.StaleControllerConsistencyReplicaSet=true",
    "k8s-129795-missed-add" "",
    "k8s-134937" "gate.StaleControllerConsistencyDaemonSet=true",
    "k8s-125761" "",
    "kep-5647-backoff" "",
    "node-cut-off" "",
    "rolling-update" "",
    "control-plane-storm" "",
    "retry-storm" "",
    "overload/overload-replicaset" "gate.StaleControllerConsistencyReplicaSet=true",
    "overload/overload-daemonset" "gate.StaleControllerConsistencyDaemonSet=true",
    "overload/overload-etcd-fallback" "gate.ConsistentListFromCacheSkipTimeoutFallback=true",
    "overload/overload-node-agent" "set.scope=node",
    "overload/overload-relist-storm" "gate.WatchListClient=true",
    "overload/overload-heartbeats" "set.priorityAndFairness=true",
    "corpus/k8s-10147" "with.fix",
    "corpus/k8s-24200" "with.fix",
    "corpus/k8s-36891" "",
    "corpus/k8s-37365" "with.fix",
    "corpus/k8s-37957" "with.fix",
    "corpus/k8s-38418" "with.fix",
    "corpus/k8s-42649" "with.fix",
    "corpus/k8s-49314" "with.fix",
    "corpus/k8s-57167" "set.mutated=deployments",
    "corpus/k8s-59848" "gate.WatchListClient=true",
    "corpus/k8s-65094" "with.fix",
    "corpus/k8s-65200" "with.fix",
    "corpus/k8s-65240" "with.fix",
    "corpus/k8s-67662" "with.fix",
    "corpus/k8s-69376" "with.fix",
    "corpus/k8s-71349" "with.fix",
    "corpus/k8s-72155" "with.fix",
    "corpus/k8s-72320" "set.policy=AlwaysAllow",
    "corpus/k8s-76703" "with.fix",
    "corpus/k8s-80475" "with.fix",
    "corpus/k8s-86015" "with.fix",
    "corpus/k8s-90217" "set.timeout=3",
    "corpus/k8s-91073" "with.fix",
    "corpus/k8s-93374" "with.fix",
    "corpus/k8s-94086" "with.fix",
    "corpus/k8s-98660" "set.watches=30",
    "corpus/k8s-99708" "",
    "corpus/k8s-108645" "with.fix",
    "corpus/k8s-109485" "with.fix",
    "corpus/k8s-114603" "with.fix",
    "corpus/k8s-120649" "with.fix",
    "corpus/k8s-125331" "",
    "corpus/k8s-128798" "component.controller-manager=guest%3akubernetes%401.37.1",
    "corpus/k8s-129664" "component.controller-manager=guest%3akubernetes%401.36.3",
    "corpus/k8s-130103" "with.fix",
    "corpus/k8s-130767" "gate.StaleControllerConsistencyDaemonSet=true",
    "corpus/k8s-133313" "component.controller-manager=guest%3akubernetes%401.37.1",
    "corpus/k8s-133997" "set.version=1.35",
    "corpus/k8s-134773" "gate.StatefulSetSemanticRevisionComparison=true",
    "corpus/k8s-135205" "",
    "corpus/k8s-135325" "component.scheduler=guest%3akubernetes%401.36.3",
    "corpus/k8s-135394" "component.scheduler=guest%3akubernetes%401.36.3",
    "corpus/k8s-136450" "component.controller-manager=guest%3akubernetes%401.36.3%20--controllers%3dresourceclaim-controller",
    "corpus/k8s-136502" "component.controller-manager=guest%3akubernetes%401.36.3",
    "corpus/k8s-136833" "component.controller-manager=guest%3akubernetes%401.37.1",
    "corpus/k8s-136920" "component.controller-manager=guest%3akubernetes%401.37.1",
    "corpus/k8s-136950" "gate.ConcurrentWatchObjectDecode=true",
    "corpus/k8s-137210" "gate.StaleControllerConsistencyJob=true",
    "corpus/k8s-137254" "gate.StaleControllerConsistencyStatefulSet=true",
    "corpus/k8s-137308" "",
    "corpus/k8s-137409" "gate.MaxUnavailableStatefulSet=false",
    "corpus/k8s-138294" "component.controller-manager=guest%3akubernetes%401.37.1",
    "corpus/k8s-138408" "component.controller-manager=guest%3akubernetes%401.37.1%20--controllers%3dresourceclaim-controller",
    "corpus/k8s-138735" "component.controller-manager=guest%3akubernetes%401.36.3",
    "corpus/k8s-139161" "component.scheduler=guest%3akubernetes%401.37.1",
    "corpus/k8s-139457" "component.controller-manager=guest%3akubernetes%401.36.3",
    "corpus/k8s-140637" "component.scheduler=guest%3akubernetes%401.37.1",
    "corpus/k8s-141290" "component.controller-manager=guest%3akubernetes%401.37.2%20--controllers%3ddevice-taint-eviction-controller",
    "corpus/k8s-141346" "component.controller-manager=guest%3akubernetes%401.37.1",
    "corpus/k8s-142142" "component.controller-manager=guest%3akubernetes%401.37.2",
    "corpus/kep-6268" "gate.WatchCacheStallResume=true",
];

const CORPUS: &str = "corpus/";
const OVERLOAD: &str = "overload/";

fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns the names of all scenarios.
pub fn names() -> impl Iterator<Item = &'static str> {
    FILES.iter().map(|(path, ..)| name_of(path))
}

/// Returns the names of the reported bugs.
pub fn corpus() -> impl Iterator<Item = &'static str> {
    FILES
        .iter()
        .filter(|(path, fix, _)| path.starts_with(CORPUS) || (!fix.is_empty() && !path.starts_with(OVERLOAD)))
        .map(|(path, ..)| name_of(path))
}

/// Returns whether a scenario of the corpus shows a bug that has neither a fix nor a mitigation.
pub fn is_open(name: &str) -> bool {
    FILES.iter().any(|(path, fix, _)| path.strip_prefix(CORPUS) == Some(name) && fix.is_empty())
}

/// Returns the settings that fix a scenario: the corpus entry for its name, or else the models without its
/// bugs.
pub fn fix(file: &ScenarioFile) -> Settings {
    let known = FILES.iter().find(|(path, fix, _)| name_of(path) == file.name() && !fix.is_empty());
    let fix = known.map_or("with.fix", |(_, fix, _)| fix);
    Key::parse(&format!("fix@0+{fix}")).expect("a test reads them all").settings
}

/// Returns the KEP that introduced a feature gate, for the gates of the corpus that have one.
pub fn kep_of(gate: &str) -> Option<&'static str> {
    let keps = [("StaleControllerConsistency", "KEP-5647"), ("WatchCacheStallResume", "KEP-6268")];
    keps.into_iter().find_map(|(prefix, kep)| gate.starts_with(prefix).then_some(kep))
}

/// Returns the scenarios that a user may mean by an issue number, an issue URL, a KEP or a mistyped name.
pub fn similar(text: &str) -> Vec<&'static str> {
    let wanted = text.trim_end_matches('/').rsplit(['/', '#']).next().unwrap_or(text).to_lowercase();
    let wanted = wanted.trim_end_matches(".yaml");
    if wanted.len() < 4 {
        return Vec::new();
    }
    let is_fixed_by_kep = |fix: &str| {
        fix.strip_prefix("gate.").and_then(kep_of).is_some_and(|kep| kep.eq_ignore_ascii_case(wanted))
    };
    let fixed_by_kep = FILES.iter().filter(|(path, fix, _)| is_fixed_by_kep(fix) && !path.contains(wanted));
    let mut found: Vec<&str> = names().filter(|name| name.contains(wanted)).collect();
    found.extend(fixed_by_kep.map(|(path, ..)| name_of(path)));
    if found.is_empty() {
        found.extend(document::nearest(wanted, &names().collect::<Vec<_>>()));
    }
    found
}

/// Returns a built-in scenario by name.
///
/// # Panics
/// If the file is invalid, which a test rules out.
pub fn scenario(name: &str) -> Option<ScenarioFile> {
    let (path, _, text) = FILES.iter().find(|(path, ..)| name_of(path) == name)?;

    let file = ScenarioFile::parse(&format!("scenarios/{path}.yaml"), text, &steps::no_files);
    Some(file.unwrap_or_else(|error| panic!("the library is wrong: {error}")))
}
