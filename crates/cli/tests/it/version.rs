//! The version, which only Cargo.toml defines, and the image that is named after it.

use crate::common::cli;
use crate::support::kubeconfig;
use regex::Regex;
use testkit::{HttpReply, HttpServer};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn files_that_need_the_version_have_the_current_one() {
    let mention =
        Regex::new(r"(?m)(^version: |^appVersion: |seaworthy:|seaworthy@v)\d+\.\d+\.\d+[\w.-]*").unwrap();

    let mut files = ["chart/Chart.yaml", "examples/fleet/job.yaml", "examples/fleet/matrix.yml"]
        .map(str::to_owned)
        .to_vec();
    for entry in workflow::catalog::ENTRIES.iter().filter(|entry| mention.is_match(entry.text)) {
        files.push(format!("catalog/{}/{}.yaml", entry.layer, entry.name));
    }

    for entry in std::fs::read_dir(testkit::in_workspace("docs/guides")).unwrap() {
        let entry = entry.unwrap();
        if std::fs::read_to_string(entry.path()).is_ok_and(|text| mention.is_match(&text)) {
            files.push(format!("docs/guides/{}", entry.file_name().display()));
        }
    }

    for file in files {
        let text = std::fs::read_to_string(testkit::in_workspace(&file)).unwrap();
        assert!(mention.is_match(&text), "{file} has no version");

        let current = mention.replace_all(&text, format!("${{1}}{VERSION}"));
        testkit::expect_file(&format!("../../{file}"), &current);
    }
}

#[test]
fn the_command_adds_the_commit_and_the_image_to_the_line_of_the_flag() {
    let first = format!("seaworthy {VERSION}\n");
    assert_eq!(cli().run(["--version"]).exits(0), first);

    let all = format!("{first}commit: {}\nimage: seaworthy:{VERSION}\n", env!("SEAWORTHY_COMMIT"));
    assert_eq!(cli().run(["version"]).exits(0), all);
}

#[test]
#[ignore = "slow"]
fn a_build_from_source_explains_the_image_only_if_pods_need_it_and_none_is_named() {
    let server = HttpServer::start(|_| HttpReply::json(403, "{}"));
    let cli = cli();
    cli.write("config", kubeconfig(&server.url()));

    let warnings = |line: &str| {
        let ran = cli.run(line.split(' ').chain(["--kubeconfig=config"]));
        ran.stderr.matches("cargo xtask dist").count()
    };

    for line in [
        "check --active",
        "check --probe",
        "probe tcp://127.0.0.1:1 --from shop",
        "copy load prod.tar.gz --context staging --data-from prod",
        "copy load prod.tar.gz --context staging --block-egress",
        "catalog run rollout",
        "catalog run rollout --runner cluster",
        "catalog run pod-health --runner cluster",
    ] {
        assert_eq!(warnings(line), 1, "{line}");
        assert_eq!(warnings(&format!("{line} --image seaworthy:{VERSION}")), 0, "{line}");
    }

    for line in [
        "check",
        "check --active --rbac",
        "check --probe --dry-run",
        "copy load prod.tar.gz --context staging",
        "catalog run pod-health",
        "catalog run rollout --config image=mine:1",
    ] {
        assert_eq!(warnings(line), 0, "{line}");
    }
}

#[test]
#[ignore = "slow"]
fn the_job_of_a_search_takes_its_image_only_from_the_flag() {
    let cli = cli().with_env("SEAWORTHY_IMAGE", "plain:1");
    let job = ["explore", "k8s-134937", "--runs", "8", "--job"];

    assert!(cli.run(job).exits(0).contains(&format!("image: seaworthy:{VERSION}")));
    assert!(cli.run(job.into_iter().chain(["--image=mine:1"])).exits(0).contains("image: mine:1"));
}
