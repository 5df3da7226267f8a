//! `seaworthy workflow`: steps run as Testkube documents, and a step that could not run never passes.

use crate::common::workflow::{cli, expect, run};
use std::path::{Path, PathBuf};
use testkit::{HttpReply, HttpServer};

/// Returns whether this machine allows the mount namespaces of `--runner process`, and records a skip if it does not.
pub(crate) fn can_run_steps() -> bool {
    use testkit::Unavailable::{Optional, Required};

    let Err(error) = workflow::run::ProcessRunner::new(std::env::temp_dir(), Vec::new()) else { return true };
    let unavailable = if cfg!(target_os = "linux") { Required } else { Optional };
    unavailable(error.to_string()).skip();
    false
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_variable_is_empty_only_if_its_secret_is_absent_and_optional() {
    if !can_run_steps() {
        return;
    }

    let server = HttpServer::start(|request| match request.path().rsplit('/').next() {
        Some("login") => HttpReply::json(200, r#"{"kind": "Secret", "data": {"user": "YXBw"}}"#),
        Some("locked") => HttpReply::json(403, r#"{"kind": "Status", "code": 403, "message": "denied"}"#),
        _ => HttpReply::json(404, r#"{"kind": "Status", "code": 404}"#),
    });
    let cli = cli();
    let cluster = format!("clusters: [{{name: a, cluster: {{server: '{}'}}}}]", server.url());
    cli.write(
        "config",
        format!("{{current-context: a, contexts: [{{name: a, context: {{cluster: a}}}}], {cluster}}}"),
    );

    for (reference, code, text) in [
        ("name: login, key: user, optional: false", 0, "length 3"),
        ("name: login, key: other", 0, "length 0"),
        ("name: gone, key: user, optional: true", 0, "length 0"),
        ("name: login, key: other, optional: false", 3, "Secret login has no key \"other\""),
        ("name: gone, key: user, optional: false", 3, "nor in namespace default"),
        ("name: locked, key: user, optional: true", 3, "Secret locked could not be read"),
    ] {
        let env = format!("[{{name: WORD, valueFrom: {{secretKeyRef: {{{reference}}}}}}}]");
        let spec = format!("  container: {{env: {env}}}\n  steps: [{{shell: 'echo length ${{#WORD}}'}}]");
        let (ran, _) = run(&cli, &spec, &["--kubeconfig=config"]);
        assert!(ran.code == Some(code) && ran.stderr.contains(text), "{reference}: {}", ran.transcript());
    }
}

#[test]
#[ignore = "needs mount namespaces"]
fn steps_share_their_files_and_leave_artifacts() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    let spec = r#"
  config:
    greeting: {type: string, default: hello}
  content:
    files:
    - path: /data/in/word.txt
      content: "{{ config.greeting }}, harbour"
  container:
    workingDir: /data/in
    env:
    - {name: PLACE, value: quay}
  steps:
  - name: reads
    shell: |
      cat word.txt > /data/out.txt
      echo "at the $PLACE" >> /data/out.txt
      echo -n 7 > /testkube/outputs/berth
  - name: keeps
    run:
      image: alpine
      command: [sh, -c]
      args: ["mkdir -p /data/kept && mv /data/out.txt /data/kept/berth-{{ step.reads.outputs.berth }}.txt"]
  - artifacts:
      workingDir: /data/kept
      paths: ["**/*"]
"#;
    let (ran, report) = run(&cli, spec, &["--config", "greeting=ahoy", "--artifacts", "kept"]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    expect(&report, &[("reads", "pass"), ("keeps", "pass"), ("save artifacts", "pass")]);
    let kept = std::fs::read_to_string(cli.directory().join("kept/own-1/berth-7.txt"))
        .expect("the artifact is kept");
    assert_eq!(kept, "ahoy, harbourat the quay\n");
    assert!(!Path::new("/data/kept").exists(), "steps have folders of their own");
}

#[test]
#[ignore = "needs mount namespaces"]
fn conditions_retries_and_negative_steps_are_honored() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    let spec = r#"
  steps:
  - {name: fails as it should, negative: true, shell: exit 3}
  - {name: may fail, optional: true, shell: exit 4}
  - {name: third time, retry: {count: 5, until: passed}, shell: 'echo x >> /data/tries; test "$(wc -l < /data/tries)" -eq 3'}
  - {name: fails, shell: exit 5}
  - {name: comes after, shell: "true"}
  - {name: cleans up, condition: always, shell: 'test "$(wc -l < /data/tries)" -eq 3'}
  - {name: tells, condition: failed, shell: "true"}
"#;
    let (ran, report) = run(&cli, spec, &[]);
    assert_eq!(ran.code, Some(1), "{}", ran.transcript());
    let wanted = [
        ("fails as it should", "pass"),
        ("may fail", "warn"),
        ("third time", "pass"),
        ("fails", "fail"),
        ("comes after", "skip"),
        ("cleans up", "pass"),
        ("tells", "pass"),
    ];
    expect(&report, &wanted);
}

/// A step that could not run is an error, whatever the exit code of its script.
#[test]
#[ignore = "needs mount namespaces"]
fn a_step_that_cannot_run_is_an_error() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    let missing = [
        ("shell: 'no-such-tool --check || true'", "no-such-tool"),
        ("negative: true\n    shell: no-such-tool", "no-such-tool"),
        ("run: {image: 'example/no-such-tool:1.2'}", "no-such-tool"),
        ("shell: apk add --no-cache no-such-package || true", "no-such-package"),
        ("shell: kill -9 $$", "killed"),
        ("shell: 'sh -c \"kill -9 \\$\\$\"'", "killed"),
    ];
    for (step, expected) in missing {
        let (ran, report) = run(&cli, &format!("  steps:\n  - name: it\n    {step}\n"), &[]);
        assert_eq!(ran.code, Some(3), "{step}\n{}", ran.transcript());
        expect(&report, &[("it", "error")]);
        assert!(ran.stdout.contains(expected), "{}", ran.stdout);
    }
    let (ran, report) =
        run(&cli, "  steps:\n  - {name: it, shell: apk add --no-cache bash curl ca-certificates}\n", &[]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    expect(&report, &[("it", "pass")]);
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_step_timeout_kills_its_child_processes() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    let spec = "  steps:\n  - {name: it, timeout: 1s, shell: 'sleep 4321 & sleep 4321'}\n";
    let (ran, report) = run(&cli, spec, &[]);
    assert_eq!(ran.code, Some(1), "{}", ran.transcript());
    assert_eq!(report["chapters"][0]["checks"][0]["findings"][0]["code"], "STEP_TIMED_OUT", "{report:#}");
    let left = std::process::Command::new("pgrep").args(["-f", "sleep 4321"]).output().expect("pgrep runs");
    assert!(left.stdout.is_empty(), "{}", String::from_utf8_lossy(&left.stdout));
}

#[test]
#[ignore = "needs mount namespaces"]
fn the_timeout_of_a_worker_without_a_command_limits_its_steps() {
    if !can_run_steps() {
        return;
    }

    let spec = |timeout: &str| {
        format!("  steps:\n  - parallel: {{count: 2, timeout: {timeout}, steps: [{{shell: sleep 2}}]}}\n")
    };
    let (late, report) = run(&cli(), &spec("1s"), &[]);
    assert_eq!(late.code, Some(1), "{}", late.transcript());
    assert!(findings(&report).iter().any(|finding| finding.starts_with("STEP_TIMED_OUT")), "{report:#}");

    run(&cli(), &spec("5m"), &[]).0.exits(0);
}

#[test]
fn errors_at_every_level_include_their_position() {
    let cli = cli();
    let file = "apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata: {name: own}
spec:
  config:
    level: {type: integer, default: high}
  steps:
  - name: one
    shel: echo
  - run:
      comand: [a]
  - shell: |
      echo {{ config.leve }}
";
    cli.write("own.yaml", file);
    let ran = cli.run(["workflow", "lint", "own.yaml"]);
    assert_eq!(ran.code, Some(1), "{}", ran.transcript());
    for place in ["own.yaml:6:37", "own.yaml:9:5", "own.yaml:11:7", "own.yaml:13:7"] {
        assert!(ran.stdout.contains(place), "{place}\n{}", ran.stdout);
    }
    assert!(ran.stdout.contains("did you mean \"shell\""), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("Found 4 errors in the workflow files\n"), "{}", ran.stdout);
    let ran = cli.run(["workflow", "run", "own.yaml"]);
    assert_eq!(ran.code, Some(2), "{}", ran.transcript());
}

#[test]
#[ignore = "needs mount namespaces"]
fn the_last_line_says_what_happened() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    for (name, shell) in [("good", "exit 0"), ("bad", "exit 1")] {
        let head = "apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow";
        let text = format!("{{{head}, metadata: {{name: {name}}}, spec: {{steps: [{{shell: {shell}}}]}}}}");
        cli.write(&format!("all/{name}.yaml"), text);
    }
    for (arguments, code, last) in [
        ("lint all", 0, "No errors in 2 workflows"),
        ("list all", 0, "Found 2 workflows"),
        ("run all/good.yaml", 0, "Workflow good passed"),
        ("run all/bad.yaml", 1, "Workflow bad failed"),
        ("run all", 1, "1 of 2 workflows failed"),
    ] {
        let ran = cli.run(["workflow"].into_iter().chain(arguments.split(' ')));
        assert_eq!(ran.exits(code).lines().last(), Some(last), "{}", ran.transcript());
    }
}

/// Runs the workflows from Testkube's own test suite that need only a shell.
#[test]
#[ignore = "needs third-party data"]
fn public_workflows_have_their_expected_results() {
    if !can_run_steps() {
        return;
    }

    let Some(testkube) = testkit::third_party_data("testkube") else { return };
    let directory = testkube.join("test/special-cases");
    let cli = cli();
    let path = |path: PathBuf| path.display().to_string();
    let good = path(directory.join("special-cases.yaml"));
    let bad = path(directory.join("edge-cases-expected-fails.yaml"));
    let templates = path(testkube.join("k8s/templates"));
    let passes = "global-env step-env-override env-expression-env-not-set workingdir-override optional-step-failed \
        conditional-step-skipped conditional-step-passed step-retry negative-step custom-shared-volume-steps step-timeout-ok \
        missing-env-secret missing-configmap-key artifact-double-asterisk execute-workflows-selector-matchlabels \
        config-override parallel-steps parallel-steps-matrix parallel-steps-fail-fast-disabled";
    let fails = [
        // Either replica may exit first, and on a busy machine only after it was ready.
        ("service-exit-code", 1, "failed: service slave "),
        ("step-retry", 1, "exited with code 1"),
        ("negative-step", 1, "requires it to fail"),
        ("conditional-step-failed", 1, "exited with code 1"),
        ("missing-template", 3, "some-non-existant-template-name"),
        ("volume-not-mounted", 3, "missing-volume"),
        ("template-missing-config-options", 3, "has no default"),
        ("parallel-step-fail-fast", 1, "exited with code 1"),
    ];
    let passes = passes.split_whitespace().map(|name| (&good, format!("special-cases-{name}"), 0, "passed"));
    let fails = fails.map(|(name, code, expected)| (&bad, format!("expected-fail-{name}"), code, expected));
    for (file, name, code, expected) in passes.chain(fails) {
        let ran = cli.run([
            "workflow", "run", file, "--only", &name, "--with", &templates, "--with", &good, "--with", &bad,
        ]);
        assert_eq!(ran.code, Some(code), "{name}\n{}", ran.transcript());
        let stdout = ran.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(stdout.contains(expected), "{name}: {expected}\n{}", ran.stdout);
    }
}

#[test]
#[ignore = "needs mount namespaces"]
fn runs_of_one_concurrency_group_wait_or_cancel_each_other() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    let group = format!("test-{}", std::process::id());
    let file = |name: &str, more: &str, step: &str| {
        let text = format!(
            "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata: {{name: {name}}}\nspec:\n  \
             concurrency: {{group: {group}, max: 1{more}}}\n  steps:\n  - {{name: it, shell: {step}}}\n"
        );
        cli.write(&format!("{name}.yaml"), text);
    };
    file("first", "", "echo began; sleep 60");
    file("late", ", cancelInProgress: true", "\"true\"");
    let mut first = cli.spawn(["workflow", "run", "first.yaml"]);
    first.wait_for_stderr("began");
    let ran = cli.run(["workflow", "run", "late.yaml"]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    let ran = first.terminate();
    assert_eq!(ran.code, Some(3), "who was ended has proven nothing: {}", ran.transcript());
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_repository_is_fetched_and_secrets_are_not_shown() {
    if !can_run_steps() {
        return;
    }

    let cli = cli();
    let git = "git init -q -b main ship && cd ship && mkdir hull deck && echo oak > hull/wood && echo teak > deck/wood && git add . && \
        git -c user.name=a -c user.email=a@example.com commit -qm a";
    let made = std::process::Command::new("sh")
        .args(["-c", git])
        .current_dir(cli.directory())
        .output()
        .expect("a shell");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let spec = format!(
        r#"
  config: {{token: {{type: string, sensitive: true}}}}
  content: {{git: {{uri: "file://{}/ship", revision: main, paths: [hull], mountPath: /data/ship}}}}
  container: {{workingDir: /data/ship}}
  steps:
  - {{name: sees a part, shell: 'test "$(cat hull/wood)" = oak && test ! -e deck'}}
  - {{name: tells too much, shell: 'echo "the token is {{{{ config.token }}}}"'}}
"#,
        cli.directory().display()
    );
    let cli = cli.with_env("TOKEN", "hunter2-hunter2");
    let (ran, report) = run(&cli, &spec, &["--config-from", "token=env:TOKEN"]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
    expect(&report, &[("sees a part", "pass"), ("tells too much", "pass")]);
    assert!(
        ran.stderr.contains("the token is *****") && !ran.transcript().contains("hunter2"),
        "{}",
        ran.transcript()
    );
}

const SAY_TEMPLATE: &str = r#"---
apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflowTemplate
metadata: {name: say}
spec:
  config:
    text: {type: string}
    line: {type: string, default: "{{ workflow.name }}: {{ config.text }}"}
    times: {type: integer, maximum: 3, default: 1}
    word: {type: string, sensitive: true, default: ""}
  steps:
  - name: says
    condition: config.times > 0
    shell: echo '[{{ config.line }} {{ config.times + 1 }} {{ config.word }}]'
"#;

#[test]
#[ignore = "needs mount namespaces"]
fn template_arguments_and_defaults_are_evaluated_when_the_step_runs() {
    if !can_run_steps() {
        return;
    }

    let spec = |arguments: &str| {
        format!(
            "  container: {{env: [{{name: A, value: north}}, {{name: B, value: '2'}}, {{name: C, value: '9'}}]}}\n  \
             steps: [{{template: {{name: say, config: {{{arguments}}}}}}}]\n{SAY_TEMPLATE}"
        )
    };
    let (ran, _) =
        run(&cli(), &spec("text: '{{ env.A }}', times: '{{ env.B }}', word: 'x-{{ env.A }}', extra: 1"), &[]);
    ran.exits(0);
    assert!(ran.stderr.contains("[own: north 3 *****]"), "{}", ran.transcript());
    for (arguments, expected) in [
        ("text: a, times: '{{ env.C }}'", "maximum of 3"),
        ("text: '{{ services.db.0.ip }}'", "not defined"),
        ("text: '{{ config.absent }}'", "parameter absent was not set"),
    ] {
        let (ran, _) = run(&cli(), &spec(arguments), &[]);
        assert!(ran.exits(3).contains(expected) && !ran.stderr.contains("  [own"), "{}", ran.transcript());
    }
}

#[test]
#[ignore = "needs mount namespaces"]
fn parameters_need_no_declaration_and_stay_text() {
    if !can_run_steps() {
        return;
    }

    let spec = r"
  config: {region: {type: string, default: a}}
  execution: {tags: {team: shop}}
  steps:
  - shell: echo '[{{ config.address }}|{{ any(config.port, matrix.port, 80) }}|{{ execution.tags.team }}|{{ execution.tags.x }}{{ dashboard.url }}]'
";
    let (ran, _) = run(&cli(), spec, &["--config", "address={{ 1 }}"]);
    assert!(ran.stderr.contains("  [{{ 1 }}|80|shop|]"), "{}", ran.transcript());
    let (ran, _) = run(&cli(), spec, &["--config", "address=a", "--config", "regoin=b"]);
    assert!(ran.exits(3).contains("did you mean"), "{}", ran.transcript());
    let circle = "  config: {a: {default: '{{ config.b }}'}, b: {default: '{{ config.a }}'}}\n";
    assert!(run(&cli(), circle, &[]).0.exits(3).contains("cycle"));
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_step_is_retried_after_its_own_timeout() {
    if !can_run_steps() {
        return;
    }

    let spec = "  steps:\n  - {name: it, timeout: 3s, retry: {count: 9}, shell: 'test -e /data/a || { touch /data/a; sleep 600; }'}\n";
    expect(&run(&cli(), spec, &[]).1, &[("it", "pass")]);
}

/// Returns the code, outcome, object name and title of each finding.
fn findings(report: &serde_json::Value) -> Vec<String> {
    let checks = report["chapters"][0]["checks"].as_array().into_iter().flatten();
    let findings = checks.flat_map(|check| check["findings"].as_array().into_iter().flatten());
    let line = |of: &serde_json::Value| {
        [&of["code"], &of["outcome"], &of["object"]["name"], &of["title"]]
            .map(|text| text.as_str().unwrap_or_default())
            .join(" ")
    };
    let mut lines: Vec<String> = findings.map(line).collect();
    lines.sort();
    lines
}

#[test]
#[ignore = "needs mount namespaces"]
fn the_findings_of_a_failed_step_become_findings_of_the_workflow() {
    if !can_run_steps() {
        return;
    }

    let spec = |step: &str| {
        let check = "seaworthy check --only pod-health -f /data/pod.yaml --at 2026-01-01T01:00:00Z";
        let head = r#"
  content:
    files:
    - path: /data/pod.yaml
      content: |
        apiVersion: v1
        kind: Pod
        metadata: {name: cart-1, namespace: shop, uid: a, creationTimestamp: "2026-01-01T00:00:00Z"}
        spec: {nodeName: n1, containers: [{name: cart, image: "cart:9"}]}
        status:
          phase: Pending
          containerStatuses: [{name: cart, image: "cart:9", ready: false, state: {waiting: {reason: ImagePullBackOff}}}]
"#;
        format!("{head}  steps: [{{name: it, {}}}]\n", step.replace("CHECK", check))
    };
    for (step, code, outcome) in [
        ("shell: CHECK", 1, Some("fail")),
        ("optional: true, shell: CHECK", 0, Some("warn")),
        ("negative: true, shell: CHECK", 0, None),
        ("shell: CHECK || true", 0, None),
        ("retry: {count: 1}, shell: 'test -e /data/a || { touch /data/a; CHECK; }'", 0, None),
    ] {
        let (ran, report) = run(&cli(), &spec(step), &[]);
        ran.exits(code);
        match (outcome, &findings(&report)[..]) {
            (None, []) => {}
            (Some(outcome), [pod, failed]) => {
                assert!(pod.starts_with(&format!("POD_IMAGE_PULL {outcome} cart-1")), "{pod}");
                assert!(failed.starts_with("STEP_FAILED") && failed.contains("Pod shop/cart-1"), "{failed}");
            }
            (_, found) => panic!("{step}: {found:?}"),
        }
    }
}

#[test]
#[ignore = "needs mount namespaces"]
fn a_failed_step_names_its_failed_tests_or_its_errors() {
    if !can_run_steps() {
        return;
    }

    let tests = r#"
  steps:
  - shell: |
      echo '<testsuite><testcase name="cart &amp; pay"><failure message="got 500"/></testcase></testsuite>' > /data/a.xml
      exit 1
  - artifacts: {paths: [/data/a.xml]}
"#;
    let output = r#"
  steps:
  - shell: |
      echo '{"not": "a report"}' > "$SEAWORTHY_STEP_OUTPUTS/.report-1"
      printf 'Error: no disk\nclosing\nbye\n'
      exit 1
"#;
    for (spec, expected) in
        [(tests, "failed tests: cart & pay (got 500)"), (output, "last output: Error: no disk | bye")]
    {
        let found = findings(&run(&cli(), spec, &[]).1);
        assert!(matches!(&found[..], [only] if only.ends_with(expected)), "{found:?}");
    }
}

#[test]
fn lint_checks_triggers_and_fails_if_it_read_nothing() {
    let cli = cli();
    let trigger = |fields: &str| {
        format!(
            "{{apiVersion: tests.testkube.io/v1, kind: TestTrigger, metadata: {{name: a}}, spec: {{resource: deployment, \
             action: run, execution: testworkflow, {fields}}}}}"
        )
    };
    for (text, code, expected) in [
        (trigger("event: modified, testSelector: {name: a}"), 0, "1 trigger"),
        (trigger("event: git-push, testSelector: {name: a}"), 0, "git-push"),
        (trigger("event: modifed, testSelector: {name: a}"), 1, "modifed"),
        (trigger("event: modified, testSelector: {name: a}, dealy: 1s"), 1, "dealy"),
        (trigger("event: modified"), 1, "testSelector"),
        ("spec: {steps: [{shel: a}]}".to_owned(), 2, "no TestWorkflow"),
    ] {
        cli.write("own.yaml", text);
        let ran = cli.run(["workflow", "lint", "own.yaml"]);
        assert!(ran.code == Some(code) && ran.transcript().contains(expected), "{}", ran.transcript());
    }
}

#[test]
fn lint_does_not_assume_that_the_dashboard_url_is_empty() {
    let cli = cli();
    let head = "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata: {name: own}\n";
    cli.write(
        "own.yaml",
        format!("{head}{}", r#"spec: {steps: [{shell: 'echo {{ at(split(dashboard.url, "."), 1) }}'}]}"#),
    );
    assert_eq!(
        cli.run(["workflow", "lint", "own.yaml"]).exits(0).lines().last(),
        Some("No errors in 1 workflow")
    );
}

#[test]
fn show_masks_sensitive_numbers_and_overridden_defaults() {
    let cli = cli();
    let file = "apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata: {name: own}
spec:
  config: {pin: {type: integer, sensitive: true, default: 918273}}
  container: {env: [{name: NUMBER, value: '{{ config.pin }}'}]}
  pod: {securityContext: {runAsUser: 4567}}
";
    cli.write("own.yaml", file);

    let ran = cli.run(["workflow", "show", "own.yaml", "--yaml", "--config", "pin=564738"]);
    let shown = ran.exits(0);
    assert!(!shown.contains("918273") && !shown.contains("564738"), "{shown}");
    assert!(shown.contains("value: '*****'") && shown.contains("runAsUser: 4567"), "{shown}");
}

#[test]
fn a_default_can_read_a_secret_when_the_step_runs() {
    let spec = r#"
  config: {password: {type: string, minLength: 4, default: '{{ secret("login", "password") }}'}}
  steps: [{name: it, shell: 'word={{ config.password }}; echo "[$word ${#word}]"'}]
---
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: open-sesame}}
"#;
    let (ran, _) = run(&cli(), spec, &[]);

    ran.exits(0);
    assert!(
        ran.stderr.contains("[***** 11]") && !ran.transcript().contains("sesame"),
        "{}",
        ran.transcript()
    );
}
