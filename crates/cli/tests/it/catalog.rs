//! `seaworthy catalog`: every entry detects its problem without false positives, using only the RBAC
//! permissions of its roles.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;
use testkit::{Cli, expect_file};

fn seaworthy() -> Cli {
    let path = std::env::var("PATH").expect("there is a PATH");
    Cli::new(env!("CARGO_BIN_EXE_seaworthy")).with_env("PATH", &path).with_timeout(Duration::from_secs(600))
}

fn catalog() -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../catalog").display().to_string()
}

#[test]
fn entries_see_what_is_wrong_and_only_that() {
    let ran = seaworthy().run(["catalog", "verify", &catalog()]);
    assert_eq!(ran.code, Some(0), "{}", ran.transcript());
}

/// Returns the name, layer, stage and description of each entry.
fn entries(cli: &Cli) -> Vec<[String; 4]> {
    let ran = cli.run(["catalog", "list", "--format", "json"]);
    let report: serde_json::Value =
        serde_json::from_str(&ran.stdout).unwrap_or_else(|_| panic!("{}", ran.transcript()));
    let rows = report["chapters"][0]["tables"][0]["rows"].as_array().expect("there are entries").clone();
    let text = |row: &serde_json::Value, at: usize| row[at].as_str().unwrap_or_default().to_owned();
    rows.iter().map(|row| [text(row, 0), text(row, 1), text(row, 2), text(row, 3)]).collect()
}

/// The index is read by Testkube's CLI, and the page is `docs/CATALOG.md`.
#[test]
fn the_index_and_the_page_name_every_entry() {
    let cli = seaworthy();
    let entries = entries(&cli);
    let files = std::fs::read_dir(catalog()).expect("the folder is there").flatten();
    let files = files.filter_map(|layer| std::fs::read_dir(layer.path()).ok()).flatten().flatten();
    let files = files.filter(|file| !file.file_name().to_string_lossy().contains("fixtures"));
    assert_eq!(
        files.count(),
        entries.len(),
        "an entry is missing in crates/validate/workflow/src/catalog/mod.rs"
    );
    let mut page = String::from(
        "# Workflows that come with Seaworthy\n\nThose that `seaworthy catalog run NAME` runs, and Testkube as well. Written by the tests of \
         `crates/cli`;\n`UPDATE_EXPECT=1 cargo test -p seaworthy --test it catalog::` regenerates it.\n\n\
         | entry | layer | stage | proves that |\n|---|---|---|---|\n",
    );
    let mut index = Vec::new();
    for [name, layer, stage, proves] in entries {
        let text = cli.run(["catalog", "show", &name]).stdout;
        let says = |key: &str| {
            let line = text
                .lines()
                .find_map(|line| line.trim().strip_prefix(&format!("marketplace.testkube.io/{key}: ")));
            line.unwrap_or_default().to_owned()
        };
        writeln!(page, "| [{name}](../catalog/{layer}/{name}.yaml) | {layer} | {stage} | {proves} |")
            .expect("it is a text");
        index.push(serde_json::json!({
            "path": format!("catalog/{layer}/{name}.yaml"), "name": name, "category": says("category"),
            "component": says("component"), "displayName": says("display-name"), "description": proves,
        }));
    }
    let from: Vec<String> =
        workflow::catalog::policy::REPOSITORIES.iter().map(|name| format!("`{name}`")).collect();
    writeln!(page, "\n`seaworthy catalog verify` takes images from {}.", from.join(", "))
        .expect("it is a text");
    let index = serde_json::to_string_pretty(&index).expect("it is JSON") + "\n";
    expect_file(env!("CARGO_MANIFEST_DIR"), "../../catalog/catalog-index.json", &index);
    expect_file(env!("CARGO_MANIFEST_DIR"), "../../docs/CATALOG.md", &page);
}

#[test]
fn an_entry_is_shown_for_ones_own_registry_with_its_roles() {
    let cli = seaworthy();
    let image = format!("registry.example/seaworthy@sha256:{}", "a".repeat(64));
    let shown = cli.run(["catalog", "show", "pod-health", "--image", &image]).stdout;
    assert!(shown.contains(&format!("image: {image}\n")), "{shown}");
    let roles = cli.run([
        "catalog",
        "show",
        "backup-restore",
        "--rbac",
        "--config",
        "namespace=shop",
        "--config",
        "deployment=web",
    ]);
    assert!(
        roles.stdout.contains("- backups\n") && !roles.stdout.contains("any-run"),
        "{}",
        roles.transcript()
    );
    let roles = cli.run(["catalog", "show", "database-failover", "--rbac", "--config", "cluster=db"]);
    assert!(
        roles.stdout.contains("- db-app\n"),
        "the Secret with the address is read: {}",
        roles.transcript()
    );
    let role = cli.run(["catalog", "run", "pod-health", "--rbac"]);
    assert!(role.stdout.contains("name: seaworthy-workflow\n"), "nothing runs: {}", role.transcript());
    let ran = cli.run(["catalog", "run", "pod-helth"]);
    assert_eq!(ran.code, Some(2), "{}", ran.transcript());
}
