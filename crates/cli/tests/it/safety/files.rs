//! No valid file is overwritten or lost.

use super::{cli, failing_pod, parsed, run};

#[test]
#[ignore = "slow"]
fn a_report_does_not_overwrite_its_input() {
    let cli = cli();
    let pod = failing_pod("web", "no");
    cli.write("dump/pod.json", &pod);
    std::os::unix::fs::symlink("dump/pod.json", cli.directory().join("link.json")).unwrap();
    for line in [
        "check -f dump/pod.json -o dump/pod.json",
        "check -f dump -o link.json",
        "check -f dump --save-baseline dump/pod.json",
        "drift dump/pod.json -f dump -o dump/pod.json",
        "copy anonymise -f dump/pod.json -o dump/pod.json",
    ] {
        let ran = run(&cli, line);
        assert!(
            ran.code == Some(2) && ran.stderr.contains("would be overwritten"),
            "{line}: {}",
            ran.transcript()
        );
        assert_eq!(cli.read("dump/pod.json"), pod, "{line}");
    }
    for _ in 0..2 {
        run(&cli, "check -f dump -o dump/report.html").exits(1);
    }
    run(&cli, "copy anonymise -f dump/pod.json -o copy.tgz").exits(0);
    run(&cli, "copy anonymise -f copy.tgz -o copy.tgz").exits(0);
}

#[test]
fn a_run_that_could_not_read_its_input_keeps_the_baseline() {
    let cli = cli();
    cli.write("pod.json", failing_pod("web", "no"));
    cli.write("broken.yaml", "kind: [Pod\n");
    run(&cli, "check -f pod.json --save-baseline baseline.json").exits(1);
    let baseline = cli.read("baseline.json");
    for line in [
        "check -f broken.yaml --save-baseline baseline.json",
        "check -f broken.yaml -f pod.json --save-baseline baseline.json",
        "check -f missing.yaml --baseline baseline.json -o baseline.json",
    ] {
        let ran = run(&cli, line);
        assert!(ran.stderr.contains("baseline.json was not written"), "{line}: {}", ran.transcript());
        assert_eq!(cli.read("baseline.json"), baseline, "{line}");
    }
    cli.write("pod.json", failing_pod("other", "no"));
    run(&cli, "check -f pod.json --baseline baseline.json --save-baseline baseline.json").exits(1);
    assert!(cli.read("baseline.json").contains("other"));
}

#[test]
fn a_device_is_written_in_place() {
    let cli = cli();
    cli.write("pod.json", failing_pod("web", "no"));
    assert_eq!(
        parsed(run(&cli, "check -q -f pod.json --format json -o /dev/stdout").exits(1))["command"],
        "check"
    );
}

#[test]
fn helm_values_leave_no_file_when_the_command_is_stopped() {
    // This stands in for a Helm that takes its time after it has read the values.
    const HELM: &str = r#"#!/bin/sh
[ "$1" = show ] && exec echo 'name: web'
for word; do case $word in --values=*) cat "${word#*=}" >seen; exec sleep 60; esac; done
"#;

    let cli = cli();
    let helm = cli.write("bin/helm", HELM);
    std::fs::set_permissions(&helm, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    cli.write("chart/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}");
    cli.write("values.yaml", "phrase: swordfish");
    cli.write("cluster.yaml", super::OTHER_CLUSTER);
    let kept = cli.write("temporary/.keep", "");

    let directory = cli.directory().display().to_string();
    let cli = cli
        .with_env("PATH", &format!("{directory}/bin:/usr/bin:/bin"))
        .with_env("TMPDIR", &format!("{directory}/temporary"));
    let mut trial = cli.spawn(["trial", "-f", "cluster.yaml", "--with", "chart", "--values", "values.yaml"]);

    assert_eq!(trial.wait_for_file("seen"), "phrase: swordfish");
    trial.terminate();
    assert_eq!(super::files_below(&cli.directory().join("temporary")), [kept]);
}
