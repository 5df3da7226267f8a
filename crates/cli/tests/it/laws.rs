//! Laws that every trial obeys, whatever the right answer is. Those about unreadable resources are in [`crate::reading_less`].
//!
//! A seed chooses names, orders and typos. `cargo xtask sweeps` tries more seeds.

use crate::reading_less::{ACCOUNT, ENDPOINTS, HEALTHY, POLICY, with_objects};
use crate::support::json;
use serde_json::Value;
use std::collections::BTreeSet;
use testkit::{Cli, Random};

/// Objects that make the upgrade of the healthy cluster fail.
const DEFECTS: [&str; 3] = [
    POLICY,
    "
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: second, namespace: shop}
spec: {selector: {matchLabels: {app: storefront}}, minAvailable: 1}",
    "
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: small, namespace: shop}, spec: {hard: {pods: '1'}}}",
];

const OTHER_NAMESPACE: &str = "
---
{apiVersion: v1, kind: Namespace, metadata: {name: quiet, uid: quiet}, status: {phase: Active}}";

/// Names that suggest a role which the workload does not have.
const NAMES: [&str; 5] = ["tour-operator", "order-controller", "sales-metrics", "test-results", "canary"];

fn shop(defect: &str) -> String {
    [HEALTHY, ACCOUNT, ENDPOINTS, OTHER_NAMESPACE, defect].concat()
}

fn copy_of(objects: &str) -> Cli {
    with_objects(objects.to_owned(), serde_json::json!({}))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

struct Trial {
    report: Value,
    screen: String,
}

impl Trial {
    /// Runs a trial of `copy.tar`, and asserts that its exit code, screen, JSON and JUnit agree.
    #[track_caller]
    fn run(cli: &Cli, flags: &str) -> Self {
        let command = format!("trial --controllers model -f copy.tar -o report.json -o report.xml {flags}");
        let output = cli.run(command.split_whitespace());
        let screen = format!("{command}\n{}", output.transcript());
        assert!(matches!(output.code, Some(0 | 1 | 3)), "{screen}");

        let report = json(&cli.read("report.json"));
        let exit_code = output.code.unwrap();
        assert_eq!(report["verdict"]["exit_code"], exit_code, "{screen}");
        assert_eq!(report["decision"] == "no_go", exit_code == 1, "{screen}");
        assert!(report["decision"] != "go" || exit_code == 0, "{screen}");

        let junit = cli.read("report.xml");
        assert_eq!(junit.contains("<failure") || junit.contains("<error"), exit_code != 0, "{screen}");

        let words = output.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains(report["verdict"]["words"].as_str().unwrap()), "{screen}");
        assert!(exit_code == 1 || !words.contains("No-go"), "{screen}");

        let counted_failures = regex::Regex::new(r"(?m)^PASS .*\b[1-9]\d* fail(ure|ed)").unwrap();
        assert!(!counted_failures.is_match(&screen), "{screen}");

        Self { report, screen }
    }

    #[track_caller]
    fn decides(self, decision: &str) -> Self {
        assert_eq!(self.report["decision"], decision, "{}", self.screen);
        self
    }

    fn codes(&self, outcome: &str) -> BTreeSet<&str> {
        let mut codes = BTreeSet::new();

        for chapter in items(&self.report["chapters"]) {
            let findings =
                items(&chapter["checks"]).chain([chapter]).flat_map(|part| items(&part["findings"]));
            for finding in findings.filter(|it| it["outcome"] == outcome && it["standing"] == "counted") {
                codes.extend(finding["code"].as_str());
            }
        }
        codes
    }

    /// Returns the decision, the codes and the claims, without the names of objects.
    fn answer(&self) -> String {
        let mut answer =
            format!("{} {:?} {:?}", self.report["decision"], self.codes("fail"), self.codes("warn"));

        for chapter in items(&self.report["chapters"]) {
            for claim in items(&chapter["claims"]["items"]) {
                answer += &format!("; {} {} {}", chapter["id"], claim["status"], claim["result"]);
            }
        }
        answer
    }

    #[track_caller]
    fn fails_or_has_gap(&self, matches: impl Fn(&Value) -> bool) {
        let has_gap = items(&self.report["coverage"]["gaps"]).any(matches);
        assert!(has_gap || self.report["decision"] == "no_go", "{}", self.screen);
    }
}

#[test]
#[ignore = "slow"]
fn a_healthy_cluster_is_go_however_it_is_written() {
    let original = Trial::run(&copy_of(&shop("")), "--require-go").decides("go");

    for seed in 0..testkit::sweep(1, 10) {
        changes_without_meaning_keep_the_answer(&shop(""), &original, &mut Random(seed));
    }
}

#[test]
#[ignore = "slow"]
fn a_failure_never_disappears_silently() {
    for seed in 0..testkit::sweep(DEFECTS.len(), 30) {
        println!("seed {seed}");
        let defect = DEFECTS[seed % DEFECTS.len()];
        let cli = copy_of(&shop(defect));
        let original = Trial::run(&cli, "").decides("no_go");

        changes_without_meaning_keep_the_answer(&shop(defect), &original, &mut Random(seed as u64));

        // The other laws make no random choice.
        if seed < DEFECTS.len() {
            a_defect_is_found_before_it_is_applied(defect);
        }
        if seed < testkit::sweep(1, DEFECTS.len()) {
            a_failure_is_selected_or_recorded_as_excluded(&cli);
            an_accepted_failure_is_counted(&cli, &original);
        }
    }
}

fn changes_without_meaning_keep_the_answer(manifests: &str, original: &Trial, random: &mut Random) {
    let name = *random.pick(&NAMES);
    let mut objects = Vec::new();
    for document in object::yaml::parse_all(&manifests.replace("storefront", name)).unwrap() {
        match document["items"].items() {
            [] => objects.push(object::json::to_string(&document)),
            listed => objects.extend(listed.iter().map(object::json::to_string)),
        }
    }
    random.shuffle(&mut objects);

    let cli = copy_of(&format!("---\n{}", objects.join("\n---\n")));
    for flags in [format!("--seed {}", random.below(1000)), "--full-simulation".to_owned()] {
        let changed = Trial::run(&cli, &flags);
        assert_eq!(changed.answer(), original.answer(), "{}", changed.screen);
    }
}

fn a_failure_is_selected_or_recorded_as_excluded(cli: &Cli) {
    Trial::run(cli, "-n shop").decides("no_go");

    for flags in ["-n quiet", "--exclude-namespace shop"] {
        Trial::run(cli, flags).fails_or_has_gap(|gap| gap["kind"] == "excluded");
    }
}

fn an_accepted_failure_is_counted(cli: &Cli, original: &Trial) {
    cli.write("baseline.json", original.report.to_string());
    let codes = original.codes("fail");

    for flags in [
        "--baseline baseline.json".to_owned(),
        codes.iter().map(|code| format!("--waive {code}=known ")).collect(),
        codes.iter().map(|code| format!("--severity {code}=warn ")).collect(),
    ] {
        let accepted = Trial::run(cli, &flags);

        assert!(accepted.codes("fail").is_empty(), "{}", accepted.screen);
        accepted.fails_or_has_gap(|gap| gap["failures"].as_u64() > Some(0));
    }
}

fn a_defect_is_found_before_it_is_applied(defect: &str) {
    let cli = copy_of(&shop(""));
    cli.write("defect.yaml", defect);

    Trial::run(&cli, "--with defect.yaml --to 1.35").decides("no_go");
}

#[test]
#[ignore = "slow"]
fn a_typo_does_not_make_a_failing_file_pass() {
    const RULE: &str =
        "apiVersion: seaworthy.dev/v1alpha1\nkind: RuleSet\nrules:\n- code: OWN\n  message: x\n  remedy: x\n";
    const SERVICE: &str = "apiVersion: v1\nmetadata: {name: storefront, namespace: shop}\n";

    let cli = copy_of(&shop(""));
    let mut random = Random(1);
    let words = regex::Regex::new("[A-Za-z]{3,}").unwrap();

    for (command, start, misspelled) in [
        (
            "check --rules",
            RULE,
            "  severity: fail\n  kinds: [Deployment]\n  namespaces: [shop]\n  require: object.spec.replicas > 5",
        ),
        (
            "check --rules",
            RULE,
            "  severity: fail\n  kinds: [Pod]\n  require: object.condition('Ready').status != 'True' || !('nodeName' in object.spec)",
        ),
        (
            "trial --controllers model --with",
            SERVICE,
            "kind: Service\nspec: {selector: {app: x}, ports: [{port: 80}]}",
        ),
    ] {
        let run = |text: &str| {
            cli.write("file.yaml", [start, text].concat());
            cli.run(format!("{command} file.yaml -f copy.tar").split(' '))
        };
        run(misspelled).exits(1);

        for word in words.find_iter(misspelled) {
            let mut text = misspelled.to_owned();
            text.remove(word.start() + random.below(word.len() as u64) as usize);

            let output = run(&text);
            assert_ne!(output.code, Some(0), "{text}\n{}", output.transcript());
        }
    }
}
