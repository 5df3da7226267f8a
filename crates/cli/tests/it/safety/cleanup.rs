//! Cleanup deletes only what the run created.

use super::{cli, run, steps, up};
use object::{Value, yaml};

/// Returns the objects that all fixtures of a catalog entry share: its CRDs, and something to work on.
fn objects_of(entry: &str) -> Vec<Value> {
    let path = format!("{}/../../catalog/dependencies/{entry}.fixtures.yaml", testkit::crate_directory());
    yaml::parse(&std::fs::read_to_string(path).unwrap()).unwrap()["objects"].items().to_vec()
}

#[test]
#[ignore = "needs mount namespaces"]
fn catalog_entries_leave_existing_objects_alone() {
    if !crate::workflow::can_run_steps() {
        return;
    }

    let cli = cli();
    let entries = ["backup-restore", "secret-rotation", "database-failover", "certificate-renewal"];
    let _cluster = up(&cli, &yaml::to_string_all(&entries.map(objects_of).concat()), &[]);
    let [certificate, database] = [
        "cert-manager.io/v1, kind: Certificate, name: shop",
        "postgresql.cnpg.io/v1, kind: Cluster, name: db",
    ];
    let prepare = format!(
        "- create: {{apiVersion: v1, kind: Namespace, metadata: {{name: shop}}}}
- create: {{apiVersion: velero.io/v1, kind: Backup, metadata: {{name: nightly, namespace: velero}}}}
- setCondition: {{apiVersion: {certificate}, condition: {{type: Ready, status: 'True'}}}}
- patch: {{apiVersion: {database}, merge: {{spec: {{instances: 1}}}}}}"
    );
    steps(&cli, &prepare).exits(0);
    for (entry, config, reason) in [
        ("backup-restore", "namespace=shop deployment=web name=shop", "already exists"),
        ("backup-restore", "namespace=shop deployment=web name=nightly", "already exists"),
        ("secret-rotation", "store=any name=shop-tls", "already exists"),
        ("database-failover", "cluster=db database=", "to have at least 2 in spec.instances"),
        ("certificate-renewal", "certificate=shop secret=shop-tls", "to have a new value"),
    ] {
        let ran = run(
            &cli,
            &format!("catalog run {entry} --config limit=1s --config {}", config.replace(' ', " --config ")),
        );
        assert!(ran.code == Some(1) && ran.stderr.contains(reason), "{entry}: {}", ran.transcript());
    }
    let expect = format!(
        "- waitFor: {{kind: Namespace, name: shop, field: status.phase, equals: Active, timeout: 1s}}
- waitFor: {{kind: Namespace, name: nightly, gone: true, timeout: 60s}}
- waitFor: {{apiVersion: velero.io/v1, kind: DeleteBackupRequest, namespace: velero, name: nightly, gone: true, timeout: 1s}}
- waitFor: {{kind: Secret, name: shop-tls, timeout: 1s}}
- waitFor: {{kind: Pod, name: db-1, condition: Ready, timeout: 1s}}
- waitFor: {{apiVersion: {certificate}, condition: Ready, timeout: 1s}}
- waitFor: {{apiVersion: {certificate}, condition: Issuing, timeout: 1s}}"
    );
    steps(&cli, &expect).exits(0);
}

#[test]
fn a_wait_cannot_print_the_values_of_a_secret() {
    let ran = steps(&cli(), "- waitFor: {kind: Secret, name: login, show: [.data.password]}");
    assert!(ran.code == Some(2) && ran.stderr.contains("values of a Secret"), "{}", ran.transcript());
}

#[test]
#[ignore = "slow"]
fn an_object_that_has_taken_the_name_is_not_deleted() {
    let cli = cli();
    let _cluster = up(&cli, "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}", &[]);
    let create =
        |name: &str| format!("- create: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}}}\n");
    let delete = |name: &str| format!("- delete: {{kind: ConfigMap, name: {name}}}\n");
    let recorded = |list: String| {
        cli.write(
            "recorded.yaml",
            format!("apiVersion: seaworthy.dev/v1alpha1\nkind: Steps\nsteps:\n{list}"),
        );
        run(&cli, "steps recorded.yaml --created created.json")
    };
    recorded(create("own") + &create("replaced")).exits(0);
    steps(&cli, &(delete("replaced") + &create("replaced"))).exits(0);
    recorded(delete("own") + &delete("replaced")).exits(0);
    let expect = "- waitFor: {kind: ConfigMap, name: own, gone: true, timeout: 1s}\n- waitFor: {kind: ConfigMap, name: replaced, timeout: 1s}";
    steps(&cli, expect).exits(0);
    recorded("- deleteAll: {kind: ConfigMap}".to_owned()).exits(2);
}
