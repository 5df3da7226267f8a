//! The custom resources in the role of `check --rbac`.

use testkit::Cli;

const RULES: &str = "{apiVersion: seaworthy.dev/v1alpha1, kind: RuleSet, rules: [{code: MOUSE_ASLEEP, \
                     kinds: [Mouse.zoo.example], require: 'true', message: sleeps, remedy: wake it}]}";

fn cli() -> Cli {
    let cli = Cli::new(testkit::binary("seaworthy"));
    cli.write("rules.yaml", RULES);
    cli
}

fn crd(group: &str, plural: &str, kind: &str) -> String {
    format!(
        "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: {}.crd}}, \
         spec: {{group: '{group}', names: {{plural: '{plural}', kind: {kind}}}}}}}\n---\n",
        kind.to_lowercase()
    )
}

/// Returns what the role grants, as `resource.group`.
fn granted(cli: &Cli, flags: &[&str]) -> Vec<String> {
    let role = object::yaml::parse(cli.run(["check", "--rbac"].iter().chain(flags)).exits(0)).unwrap();
    let of_rule = |rule: &object::Value| -> Vec<String> {
        let resources = rule["resources"].items().iter();
        resources.map(|resource| format!("{}.{}", resource.str(), rule["apiGroups"][0].str())).collect()
    };
    role["rules"].items().iter().flat_map(of_rule).collect()
}

#[test]
fn without_a_cluster_the_groups_of_all_rules_are_granted_but_no_secrets() {
    let granted = granted(&cli(), &["--without-secrets", "--rules=rules.yaml", "Secret./x", "Role.*/x"]);
    for expected in
        ["*.zoo.example", "*.longhorn.io", "*.acme.cert-manager.io", "certificates.cert-manager.io"]
    {
        assert!(granted.iter().any(|entry| entry == expected), "{expected} is not in {granted:?}");
    }
    assert!(!granted.iter().any(|entry| entry == "*." || entry.ends_with(".*")), "{granted:?}");
    assert!(!self::granted(&cli(), &["--without-secrets"]).contains(&"secrets.".to_owned()));
}

#[test]
fn operators_grants_exactly_the_installed_resources_that_are_read() {
    let cli = cli();
    let crds = [
        crd("zoo.example", "mice", "Mouse"),
        crd("zoo.example", "null", "Null"),
        crd("dex.coreos.com", "passwords", "Password"),
    ];
    cli.write("crds.yaml", crds.concat());
    let mut granted = granted(&cli, &["--operators", "-f", "crds.yaml"]);
    assert!(granted.contains(&"pods.".to_owned()));
    granted.retain(|entry| {
        source::is_custom_group(entry.split_once('.').unwrap().1) && !entry.ends_with(".k8s.io")
    });
    assert_eq!(granted, ["mice.zoo.example", "null.zoo.example"]);
}

#[test]
#[ignore = "slow"]
fn operators_rejects_input_without_valid_crds() {
    for (input, error) in [
        (crd("", "secrets", "Secret"), "do not name a custom resource"),
        (crd("zoo.example", "*", "All"), "do not name a custom resource"),
        ("{apiVersion: v1, kind: Namespace, metadata: {name: a}}".to_owned(), "the input has none"),
    ] {
        let cli = cli();
        cli.write("crds.yaml", input);
        let run = cli.run(["check", "--rbac", "--operators", "-f", "crds.yaml"]);
        assert!(run.code == Some(2) && run.stderr.contains(error), "{}", run.transcript());
    }
}
