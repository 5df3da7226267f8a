//! `seaworthy workflow run --runner cluster`.

use super::{IMAGE, start_cluster};
use crate::common::workflow::{cli, run, steps};
use crate::external::real_cluster::RealCluster;
use std::path::Path;
use std::time::Duration;
use testkit::{Cli, RunOutput, poll};

/// The Role of version 0.1.0, without the rule for ephemeral containers.
const RELEASED_ROLE: &str = r#"
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: seaworthy-workflow, namespace: tests}
rules:
- {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
- {apiGroups: [""], resources: [pods], verbs: [get, list]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
- {apiGroups: [""], resources: [secrets], verbs: [create, get]}
"#;

/// A user who has only a Role in the namespace `tests`.
struct User {
    cli: Cli,
    cluster: RealCluster,
}

impl User {
    fn start() -> Option<Self> {
        let cluster = start_cluster().map_err(|missing| missing.skip()).ok()?;
        cluster.kubectl("create namespace tests");
        cluster.kubectl("create rolebinding alice -n tests --role seaworthy-workflow --user alice");

        let cli = cli().with_timeout(Duration::from_secs(600)).with_env("SEAWORTHY_RUNNER", "cluster");
        let cli =
            cli.with_env("KUBECONFIG", &cluster.user_kubeconfig()).with_env("SEAWORTHY_NAMESPACE", "tests");
        cluster.apply(&cli.run(["workflow", "run", "any.yaml", "--rbac"]).stdout);
        Some(Self { cli, cluster })
    }

    /// Runs a workflow, and checks the outcomes of its steps and that its output has some texts.
    #[track_caller]
    fn check(&self, spec: &str, more: &[&str], outcomes: &str, texts: &[&str]) -> RunOutput {
        let (output, report) = run(&self.cli, spec, more);
        let found: Vec<String> = steps(&report).into_iter().map(|(_, outcome)| outcome).collect();
        assert_eq!(found.join(" "), outcomes, "{}", output.transcript());
        for text in texts {
            assert!(output.transcript().contains(text), "{text} is not in {}", output.transcript());
        }
        output
    }

    fn await_cleanup(&self) {
        poll(|| self.cluster.kubectl("get jobs,pods,secrets,pvc -n tests -o name"), String::is_empty);
    }
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn the_fixture_workflows_end_as_expected() {
    let cluster = match start_cluster() {
        Ok(cluster) => cluster,
        Err(missing) => return missing.skip(),
    };
    let fixtures = Path::new(testkit::crate_directory()).join("tests/fixtures/cluster-workflows");
    let kubeconfig = cluster.kubeconfig();

    for (name, exit_code, expected) in [
        ("account-missing.yaml", 3, Some("nobody-made-it")),
        ("as-root.yaml", 0, None),
        ("file-at-root.yaml", 0, None),
        ("image-without-shell.yaml", 0, None),
        ("last-line-lost.yaml", 0, Some("state=ready")),
        ("own-claim.yaml", 0, None),
        ("pod-fields.yaml", 0, None),
        ("relative-file.yaml", 0, None),
        ("sub-path.yaml", 0, None),
    ] {
        let cli = cli();
        let workflow = std::fs::read_to_string(fixtures.join(name)).expect("a fixture");
        cli.write(name, workflow.replace("IMAGE", IMAGE));

        let output = cli.run(["workflow", "run", name, "--runner", "cluster", "--kubeconfig", &kubeconfig]);
        let text = output.transcript();
        assert_eq!(output.code, Some(exit_code), "{name}: {text}");
        assert!(expected.is_none_or(|expected| text.contains(expected)), "{name}: {text}");
        assert!(!text.contains("{{"), "{name}: {text}");
    }
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn steps_get_ordinary_containers() {
    let Some(user) = User::start() else { return };
    let spec = r#"
  pvcs: {work: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  pod:
    labels: {ship: oak}
    volumes: [{name: work, persistentVolumeClaim: {claimName: "{{ pvcs.work.name }}"}}, {name: cache, emptyDir: {}}]
  content: {files: [{path: /etc/app.conf, content: ahoy}, {path: load.js, content: here}]}
  container:
    volumeMounts: [{name: work, mountPath: /work}, {name: cache, mountPath: /npm, subPath: npm}, {name: cache, mountPath: /all}]
    env:
    - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: SHIP, valueFrom: {fieldRef: {fieldPath: "metadata.labels['ship']"}}}
    - {name: MIB, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}
  steps:
  - shell: test "$POD $SHIP $(cat /etc/app.conf load.js)" = "$(hostname) oak ahoyhere"; test -s /etc/passwd; test $MIB -gt 64; touch /work/a /npm/b
  - run: {resources: {limits: {memory: 64Mi}}, shell: 'test "{{ env.MIB }}" = 64; head -c 1000000000 /dev/zero | tr "\0" x | sort'}
  - condition: always
    run: {securityContext: {runAsUser: 0}, shell: 'test "$(id -u) $POD" = "0 $(hostname)"; ls /work/a /all/npm/b; touch /etc/new; chown 7 /data/load.js'}
"#;
    user.check(spec, &[], "pass error pass", &["OOMKilled"]);

    let spec = r"
  pod: {volumes: [{name: cache, emptyDir: {}}]}
  container:
    env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
    volumeMounts: [{name: cache, mountPath: /own, subPathExpr: $(POD)}, {name: cache, mountPath: /all}]
  steps: [{shell: 'touch /own/a; test -e /all/$POD/a'}]
";
    user.check(spec, &[], "pass", &[]);

    let spec = r##"
  content: {files: [{path: /data/smoke, mode: 493, content: "#!/bin/sh\n! no-such-tool 2>/dev/null\n"}]}
  steps:
  - {name: script, run: {command: [/data/smoke]}}
  - {name: compiled-command, run: {command: [ls]}}
  - {name: compiled-pipe, shell: ls | grep .}
"##;
    let coverage = run(&user.cli, spec, &[]).1["coverage"].to_string();
    assert!(coverage.contains("step script") && !coverage.contains("step compiled"), "{coverage}");

    // CoreDNS's image has no shell and no libc.
    let spec = r#"
  pod: {securityContext: {runAsUser: 0}}
  steps:
  - run: {image: "coredns:1", shell: 'test ! -e /bin/sh; test "$(id -u)" = 0; nslookup kubernetes.default.svc.cluster.local; printf "no newline"'}
  - run: {image: IMAGE, command: [seaworthy, check, --only, pod-health, -f, /data/pod.json]}
    content:
      files:
      - path: /data/pod.json
        content: '{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "till", "namespace": "shop"}, "spec": {"containers": [{"name": "app", "image": "app:1"}]},
          "status": {"phase": "Pending"} }'
"#;
    let output = user.check(&spec.replace("IMAGE", IMAGE), &[], "pass fail", &["  no newline\n"]);
    assert!(
        output.stdout.contains(r#""code": "POD_NOT_SCHEDULED""#) && output.stdout.contains("till"),
        "{}",
        output.stdout
    );
    user.await_cleanup();
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn released_workflows_run_with_the_released_role_in_a_restricted_namespace() {
    let Some(user) = User::start() else { return };
    user.cluster.apply(RELEASED_ROLE);
    user.cluster.kubectl("label namespace tests pod-security.kubernetes.io/enforce=restricted");

    let spec = r#"
  content: {files: [{path: /www/index.html, content: ahoy}]}
  container: {env: [{name: SHIP, value: "a b"}]}
  services:
    web:
      args: [-c, "touch /tmp/up-0; httpd -f -p 8080 -h /data"]
      content: {files: [{path: /data/x, content: oak}]}
      readinessProbe: {exec: {command: [test, -e, "/tmp/up-{{ index }}"]}, periodSeconds: 1}
  steps:
  - id: first
    shell: test "$(cat /www/index.html) $SHIP $(wget -qO- http://{{ services.web.0.ip }}:8080/x)" = "ahoy a b oak"; echo 1 > /www/out.txt; echo busybox:1 > /testkube/outputs/image
  - {name: is too slow, negative: true, timeout: 2s, shell: sleep 600}
  - {name: is skipped, condition: failed, run: {image: "absent:1", shell: "true"}}
  - {name: is retried, retry: {count: 1}, shell: 'test -e /data/tried || { touch /data/tried; false; }'}
  - {name: has an entrypoint, run: {image: "{{ step.first.outputs.image }}", args: [-c, 'test -e /data/tried && printf "ship=$SHIP"']}}
  - {name: has a slow entrypoint, negative: true, timeout: 2s, run: {args: [-c, sleep 600]}}
  - {name: copies, parallel: {count: 2, transfer: [{from: /data}], shell: 'test -e /data/tried'}}
  - {name: lacks a tool, run: {command: [no-such-tool]}}
  - {artifacts: {workingDir: /www, paths: [out.txt]}}
"#;
    let outcomes = "pass pass skip pass pass pass pass pass error pass";
    user.check(
        spec,
        &["--artifacts", "kept"],
        outcomes,
        &["  ship=a b\n", "command not found: no-such-tool"],
    );
    assert_eq!(user.cli.read("kept/own-1/out.txt"), "1\n");

    let spec = "  pvcs: {work: {}}\n  steps: [{shell: 'true'}]";
    user.check(spec, &[], "error", &["cannot create resource", "persistentvolumeclaims", "--rbac"]);
    user.await_cleanup();
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn a_pod_that_cannot_start_is_explained_and_removed() {
    let Some(user) = User::start() else { return };
    let plain = "  steps: [{shell: 'true'}]";
    user.check(plain, &["--service-account", "absent"], "error", &["tests/absent", "not found"]);
    user.check(plain, &["--image", "absent:1"], "error", &["Pull", "set --image"]);
    user.check(
        "  steps: [{shell: 'true'}, {run: {image: 'absent:1', shell: 'true'}}]",
        &[],
        "pass error",
        &["Pull", "absent:1"],
    );
    let nowhere = format!("  pod: {{nodeSelector: {{disk: none}}}}\n{plain}");
    user.check(&format!("  timeouts: {{initialization: 5s}}\n{nowhere}"), &[], "error", &["Unschedulable"]);

    for spec in [nowhere.as_str(), "  steps: [{shell: 'echo sleeping; sleep 600'}]"] {
        user.await_cleanup();
        let head =
            "apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata: {name: own}\nspec:\n";
        user.cli.write("own.yaml", head.to_owned() + spec);

        let mut running = user.cli.spawn(["workflow", "run", "own.yaml"]);
        poll(|| user.cluster.kubectl("get pods -n tests -o name"), |pods| !pods.is_empty());
        if spec.contains("sleeping") {
            running.wait_for_stderr("  sleeping");
        }

        let output = running.terminate();
        assert!(
            matches!(output.code, Some(1 | 3)) && output.transcript().contains("canceled"),
            "{}",
            output.transcript()
        );
    }

    user.cluster.kubectl("label namespace tests pod-security.kubernetes.io/enforce=restricted");
    let as_root = format!("  container: {{securityContext: {{runAsUser: 0}}}}\n{plain}");
    user.check(&as_root, &[], "error", &["violates PodSecurity"]);

    user.cluster.kubectl("create quota none -n tests --hard pods=0");
    poll(
        || user.cluster.kubectl("get quota none -n tests -o jsonpath={.status.used}"),
        |used| !used.is_empty(),
    );
    user.check(plain, &[], "error", &["exceeded quota"]);
    user.await_cleanup();
}
