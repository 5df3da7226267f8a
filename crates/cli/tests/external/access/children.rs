//! Plain kubectl in a user's command reaches the cluster that Seaworthy was pointed at.

use super::{newest_kubectl, seaworthy};
use testkit::{Cli, RunningProcess};

/// Prints the name of the cluster that it reaches.
const WHICH: &str = "kubectl get namespace kube-system -o jsonpath={.metadata.labels.cluster}";

/// Returns the binary with kubectl on its `PATH`, and with a kubeconfig whose current context is `prod`.
fn cli() -> Option<Cli> {
    let kubectl = newest_kubectl()?;
    let cli = Cli::new(seaworthy());
    let directory = cli.directory().display().to_string();
    std::os::unix::fs::symlink(kubectl, cli.directory().join("kubectl")).unwrap();

    let cli = cli.with_env("PATH", &format!("{directory}:/usr/bin:/bin"));
    Some(cli.with_env("KUBECONFIG", "prod.config").with_env("HELM_KUBECONTEXT", "prod"))
}

/// Starts a cluster, and writes `NAME.config`, in which the context, the cluster and the user all have this name.
fn up<'a>(cli: &'a Cli, name: &str) -> RunningProcess<'a> {
    let metadata = format!("{{name: kube-system, uid: {name}, labels: {{cluster: {name}}}}}");
    let manifest = format!("{name}.yaml");
    cli.write(&manifest, format!("{{apiVersion: v1, kind: Namespace, metadata: {metadata}}}"));

    let written = format!("{name}.written");
    let mut cluster = cli.spawn(["up", "-f", &manifest, "--listen=127.0.0.1:0", "--kubeconfig", &written]);
    let kubeconfig = cluster.wait_for_file(&written).replace(": seaworthy\n", &format!(": {name}\n"));
    cli.write(&format!("{name}.config"), kubeconfig);
    cluster
}

/// Runs each command as a step, and returns what the steps appended to the file `out`.
fn run_steps(cli: &Cli, commands: &[&str], flags: &[&str]) -> String {
    let steps: Vec<String> =
        commands.iter().map(|command| format!("- run: 'echo $( {command} ) >> out'\n")).collect();
    cli.write(
        "steps.yaml",
        format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Steps\nsteps:\n{}", steps.concat()),
    );
    cli.write("out", "");

    cli.run([&["steps", "steps.yaml"], flags].concat()).exits(0);
    cli.read("out").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
#[ignore = "needs kubectl"]
fn steps_reach_the_selected_cluster_unless_they_name_another() {
    let Some(cli) = cli() else { return };
    let cli = cli.with_env("KUBECONFIG", "prod.config:staging.config");
    let _clusters = [up(&cli, "prod"), up(&cli, "staging")];
    let before = cli.read("prod.config");

    let commands = [
        &*format!("cd / && {WHICH}"),
        &format!("{WHICH} --context prod"),
        &format!("kubectl config use-context prod > /dev/null && {WHICH}"),
        WHICH,
        "echo $CONTEXT $HELM_KUBECONTEXT",
    ];

    assert_eq!(run_steps(&cli, &commands, &["--context=staging"]), "staging prod prod staging staging");
    assert_eq!(cli.read("prod.config"), before);
}

#[test]
#[ignore = "needs kubectl"]
fn a_background_process_still_reaches_the_selected_cluster_after_its_step() {
    let Some(cli) = cli() else { return };
    let cli = cli.with_env("KUBECONFIG", "prod.config:staging.config");
    let _clusters = [up(&cli, "prod"), up(&cli, "staging")];

    let commands = [
        &*format!("(until [ -e go ]; do sleep 0.1; done; {WHICH} > late) > /dev/null 2>&1 &"),
        "touch go; until [ -s late ]; do sleep 0.1; done; cat late",
    ];

    assert_eq!(run_steps(&cli, &commands, &["--context=staging"]), "staging");
}

#[test]
#[ignore = "needs kubectl"]
fn the_usual_contexts_are_available_beside_a_kubeconfig_unless_their_names_collide() {
    let Some(cli) = cli() else { return };
    let _clusters = [up(&cli, "prod"), up(&cli, "staging")];
    let commands = [WHICH, &format!("{WHICH} --context prod || echo refused")];
    assert_eq!(run_steps(&cli, &commands, &["--kubeconfig=staging.config"]), "staging prod");

    // Merged with this file, the context `prod` would lead to staging.
    let mut colliding = object::yaml::parse(&cli.read("staging.config")).unwrap();
    let server = colliding["clusters"][0]["cluster"].clone();
    let clusters = ["staging", "prod"].map(|name| object::value!({"name": name, "cluster": server.clone()}));
    colliding.set(&["clusters"], clusters.into_iter().collect::<object::Value>());
    cli.write("colliding.config", object::yaml::to_string(&colliding));
    assert_eq!(run_steps(&cli, &commands, &["--kubeconfig=colliding.config"]), "staging refused");
}

#[test]
#[ignore = "needs kubectl"]
fn data_is_dumped_from_the_current_context_and_loaded_into_the_target() {
    let Some(cli) = cli() else { return };
    let cli = cli.with_env("KUBECONFIG", "prod.config:staging.config");
    let _clusters = [up(&cli, "prod"), up(&cli, "staging")];
    cli.write(
        "data.yaml",
        format!(
            "apiVersion: seaworthy.dev/v1alpha1\nkind: Data\ndata:\n- claim: shop/data\n  dump: {WHICH}\n  \
             load: echo $(cat) $({WHICH}) > out\n  \
             check: {{source: '{WHICH} | sed s/prod/equal/', copy: '{WHICH} | sed s/staging/equal/'}}\n"
        ),
    );

    cli.run(["copy", "load", "prod.yaml", "--context=staging", "--data=data.yaml"]).exits(0);

    assert_eq!(cli.read("out"), "prod staging\n");
}
