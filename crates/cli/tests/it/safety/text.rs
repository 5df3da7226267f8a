//! Text from a cluster stays text, and a secret that differs is still reported.

use super::{FORMATS, cli, failing_pod, run};

#[test]
fn control_characters_reach_no_format() {
    let cli = cli();
    cli.write("pod.json", failing_pod("web", "\x1b[2J\x1b[32mPROVEN\r\x07\u{9b}\u{202e}\u{fffe}end"));
    for format in FORMATS {
        let ran = run(&cli, &format!("check -v -f pod.json --format {format}"));
        let output = ran.exits(1);
        assert!(
            !output.contains(['\x1b', '\r', '\x07', '\u{9b}', '\u{202e}', '\u{fffe}']),
            "{format}: {output:?}"
        );
        assert!(format == "prometheus" || output.contains("����end"), "{format}: {output}");
    }
}

#[test]
#[ignore = "slow"]
fn names_in_commands_are_quoted() {
    let cli = cli();
    cli.write("pod.json", failing_pod("web; reboot", "no"));
    assert!(run(&cli, "check -f pod.json").exits(1).contains("describe pod 'web; reboot'"));
    let request = |name: &str| {
        format!(
            "{{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, status: {{}}, \
             metadata: {{name: '{name}', uid: a, creationTimestamp: '2026-06-01T08:00:00Z'}}, \
             spec: {{signerName: kubernetes.io/kubelet-serving, username: 'system:node:a'}}}}"
        )
    };
    for (name, command) in [("a; reboot", "approve 'a; reboot'"), ("--all", "approve -- --all")] {
        cli.write("request.yaml", request(name));
        let ran = run(&cli, "check -f request.yaml --at 2026-06-01T12:00:00Z");
        assert!(ran.stdout.contains(command), "{}", ran.transcript());
    }
    let copied = cli.run(["copy", "anonymise", "-f", "pod.json", "-o", "my copy.tgz"]);
    assert!(copied.exits(0).contains("check -f 'my copy.tgz'"));
}

#[test]
fn drift_says_that_a_secret_differs_and_shows_other_values() {
    let cli = cli();
    let config = |word: &str| {
        format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a, namespace: b}}, data: {{PASS: {word}, MODE: {word}}}}}"
        )
    };
    cli.write("declared.yaml", config("old"));
    cli.write("running.yaml", config("new"));
    let ran = run(&cli, "drift -v declared.yaml -f running.yaml");
    let output = ran.exits(1);
    assert!(output.contains("/data/PASS = \"*****\"") && output.contains("/data/MODE = \"new\""), "{output}");
}
