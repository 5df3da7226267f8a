//! Compares two versions of a chart, to find the values that no longer fit. Findings name only their keys.

use super::release_of;
use object::{FieldPath, ObjectExt, Pointer, Value};
use report::{Finding, Impact, Outcome};
use source::render::{self, ChartContents, ChartInput, ChartObject};
use source::repository::UNKNOWN_VALUE;
use trial::codes;
use view::PodSpec;

/// How many times the chart is tried without some of the values.
const EXPERIMENTS_MAX: usize = 24;
const KEYS_SHOWN_MAX: usize = 10;
/// The fields of a container that its program must support.
const PROGRAM_FIELDS: [&str; 5] = ["command", "args", "startupProbe", "readinessProbe", "livenessProbe"];
const PROBE_ACTIONS: [&str; 4] = ["exec", "grpc", "httpGet", "tcpSocket"];

pub(in crate::change) struct Comparison<'a> {
    pub input: &'a ChartInput,
    pub old: &'a ChartContents,
    pub new: &'a ChartContents,
    pub old_objects: &'a [Value],
    pub new_objects: &'a [ChartObject],
}

/// One of the user's values, at any depth.
struct Setting<'a> {
    path: FieldPath,
    value: &'a Value,
}

impl Comparison<'_> {
    pub(in crate::change) fn findings(&self) -> Vec<Finding> {
        let values = self.input.merged_values();
        let mut settings = Vec::new();
        collect(&FieldPath::default(), &values, &mut settings);

        let mut findings = self.pinned_images(&settings);
        findings.extend(self.ignored(&settings));
        for finding in &mut findings {
            finding.impact = Some(Impact::AtRisk);
        }

        // Users may want an old default, so this one stays a minor warning.
        findings.extend(self.old_defaults(&settings));
        findings
    }

    fn ignored(&self, settings: &[Setting<'_>]) -> Option<Finding> {
        let mut suspects: Vec<&Setting<'_>> = Vec::new();
        for setting in settings {
            let is_covered = suspects.last().is_some_and(|parent| setting.path.0.starts_with(&parent.path.0));
            if !is_covered && self.is_dropped(setting) {
                suspects.push(setting);
            }
        }

        // A template can read a value in many ways, so only rendering shows that none does. Most groups are all ignored.
        let mut ignored = Vec::new();
        let mut groups = vec![&suspects[..]];
        for _ in 0..EXPERIMENTS_MAX {
            let Some(group) = groups.pop().filter(|group| !group.is_empty()) else { break };

            if self.renders_alike(group, |_| "null") && self.renders_alike(group, other_value) {
                ignored.extend_from_slice(group);
            } else if group.len() > 1 {
                let (first, second) = group.split_at(group.len() / 2);
                groups.extend([second, first]);
            }
        }

        let finding = self.about_values(&ignored, "ignored", "the new chart ignores these values")?;
        Some(
            finding
                .because(
                    "Helm accepts unknown values, so the chart's defaults would silently take their place",
                )
                .remedy("find their new names with `helm show values`, or remove them"),
        )
    }

    /// Returns whether only the old chart declares or mentions a value that the user has changed.
    fn is_dropped(&self, setting: &Setting<'_>) -> bool {
        // A copy has only the metadata of the installed chart.
        let was_known = if self.old.templates.is_empty() && self.old.defaults.is_empty() {
            let parent = FieldPath(setting.path.0[..setting.path.0.len() - 1].to_vec());
            self.old.metadata["version"] != self.new.metadata["version"]
                && !parent.get(&self.new.defaults).is_empty()
        } else {
            knows(self.old, &setting.path)
        };

        was_known && !knows(self.new, &setting.path) && setting.value != setting.path.get(&self.old.defaults)
    }

    /// Returns whether the new chart yields the same objects if some values are replaced.
    fn renders_alike(&self, settings: &[&Setting<'_>], replacement: fn(&Value) -> &'static str) -> bool {
        let mut input = self.input.clone();
        input.set.extend(
            settings.iter().map(|setting| format!("{}={}", setting.path, replacement(setting.value))),
        );

        // Helm applies `--set-string` after `--set`.
        input.set_string.retain(|argument| {
            let path = FieldPath::parse(argument.split('=').next().unwrap_or_default());
            !settings.iter().any(|setting| path.0.starts_with(&setting.path.0))
        });
        let Ok(objects) = render::chart(&input) else { return false };

        objects.len() == self.new_objects.len()
            && objects.iter().zip(self.new_objects).all(|(one, other)| {
                let differences = FieldPath::default().differences(&one.object, &other.object);
                differences.iter().all(|path| other.generated.contains(path))
            })
    }

    /// Switches and numbers are left out, because users repeat those on purpose.
    fn old_defaults(&self, settings: &[Setting<'_>]) -> Option<Finding> {
        let is_copied = |Setting { path, value }: &&Setting<'_>| {
            let new = path.get(&self.new.defaults);
            let is_text_or_list = !value.str().is_empty() || !value.items().is_empty();

            is_text_or_list && *value == path.get(&self.old.defaults) && !new.is_null() && *value != new
        };
        let copied: Vec<&Setting<'_>> = settings.iter().filter(is_copied).collect();

        let finding = self.about_values(
            &copied,
            "defaults",
            "these values repeat a default that the new chart changes",
        )?;
        Some(
            finding
                .because("the new templates may depend on the new default")
                .remedy("remove them from your values, unless you need the old default"),
        )
    }

    fn about_values(&self, settings: &[&Setting<'_>], subject: &str, problem: &str) -> Option<Finding> {
        let first = settings.first()?;
        let keys = report::abbreviate(settings.iter().map(|setting| &setting.path), KEYS_SHOWN_MAX);

        let title = format!("{problem}: {keys}");
        let finding =
            Finding::new(codes::ARRIVAL_VALUES_OUTDATED, Outcome::Warn, release_of(self.input), title);
        Some(finding.about([subject]).at_helm_value(pointer(&first.path).as_str()))
    }

    fn pinned_images(&self, settings: &[Setting<'_>]) -> Vec<Finding> {
        let mut findings = Vec::new();

        for workload in self.new_objects.iter().map(|rendered| &rendered.object) {
            let old = self
                .old_objects
                .iter()
                .find(|it| it.kind() == workload.kind() && it.name() == workload.name());
            let Some((old, new)) = old.and_then(PodSpec::of).zip(PodSpec::of(workload)) else { continue };

            for container in new.all_containers() {
                let image = container["image"].str();
                let same =
                    old.all_containers().find(|it| it["name"] == container["name"] && it["image"] == image);
                let changed = same.map(|old| changed_fields(old, container)).unwrap_or_default();

                let pin = settings.iter().find(|setting| self.holds_back(setting, image));
                let Some(Setting { path, .. }) = pin.filter(|_| !changed.is_empty()) else { continue };

                let title = format!(
                    "{path} keeps {} {} on the image {image}, but the new chart is for {} and changes its {}",
                    workload.kind(),
                    workload.name(),
                    default_version(self.new, path),
                    changed.join(", ")
                );
                let finding = Finding::new(codes::ARRIVAL_IMAGE_PINNED, Outcome::Warn, release_of(self.input), title)
                    .about([workload.kind(), workload.name(), container["name"].str()])
                    .because("the old program may not know the new arguments or endpoints, and then never becomes Ready")
                    .remedy(format!("remove {path} from your values, or raise it together with the chart"));
                findings.push(finding.at_helm_value(pointer(path).as_str()));
            }
        }
        findings
    }

    /// Returns whether a value sets the version of an image, while the chart's own choice moves past it.
    fn holds_back(&self, setting: &Setting<'_>, image: &str) -> bool {
        let text = setting.value.as_str().map_or_else(|| setting.value.to_string(), str::to_owned);
        let is_digest = image.split_once('@').is_some_and(|(_, digest)| digest == text);
        if !is_digest && tag(&text).trim_start_matches('v') != tag(image).trim_start_matches('v') {
            return false;
        }

        // A tag such as `latest` does not say how old the image is.
        let expected = default_version(self.new, &setting.path);
        let version = numbers(tag(image));
        let is_older =
            !version.is_empty() && !tag(image).contains(UNKNOWN_VALUE) && version < numbers(expected);

        expected != default_version(self.old, &setting.path) && (is_digest || is_older)
    }
}

/// Lists parents before their children.
fn collect<'a>(parent: &FieldPath, values: &'a Value, settings: &mut Vec<Setting<'a>>) {
    for (key, value) in values.entries().filter(|(_, value)| !value.is_null()) {
        let path = parent.child(key.as_str());
        settings.push(Setting { path: path.clone(), value });
        collect(&path, value, settings);
    }
}

fn knows(chart: &ChartContents, path: &FieldPath) -> bool {
    let is_declared = path.0.iter().try_fold(&chart.defaults, |values, key| values.get(key)).is_some();

    let reference = format!(".Values.{path}");
    is_declared
        || chart.templates.split(&reference).skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric))
}

/// Returns an argument of `--set` that differs from a value, without being derived from it.
fn other_value(value: &Value) -> &'static str {
    match value {
        Value::Bool(true) => "false",
        Value::Bool(false) => "true",
        Value::Int(_) | Value::Float(_) => "7919",
        Value::List(_) => "{other}",
        _ => "other",
    }
}

fn changed_fields(old: &Value, new: &Value) -> Vec<&'static str> {
    let is_changed = |field: &&str| match (&old[*field], &new[*field]) {
        (old, Value::List(words)) => words.iter().any(|word| !old.items().contains(word)),
        (old, probe) => PROBE_ACTIONS.into_iter().any(|key| !probe[key].is_null() && probe[key] != old[key]),
    };
    PROGRAM_FIELDS.into_iter().filter(is_changed).collect()
}

/// By convention, an empty tag stands for the chart's `appVersion`.
fn default_version<'a>(chart: &'a ChartContents, path: &FieldPath) -> &'a str {
    match path.get(&chart.defaults).str() {
        "" => chart.metadata["appVersion"].str(),
        default => tag(default),
    }
}

fn tag(image: &str) -> &str {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    name.rsplit_once(':').map_or(name, |(_, tag)| tag)
}

fn numbers(version: &str) -> Vec<u64> {
    version.split(|letter: char| !letter.is_ascii_digit()).filter_map(|part| part.parse().ok()).collect()
}

fn pointer(path: &FieldPath) -> String {
    Pointer::from_tokens(&path.0).to_string()
}
