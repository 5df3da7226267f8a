//! The calls between workloads, in the reports of `check` and `rehearse`.

use crate::common::cli;

const SHOP: &str = include_str!("../fixtures/calls.yaml");

#[test]
fn an_address_in_a_secret_is_checked_and_its_password_stays_hidden() {
    let cli = cli();
    cli.write("shop.yaml", SHOP.replace("@db/", "@db:5433/"));

    for format in ["text", "json", "html"] {
        let output = cli.run(["check", "-f", "shop.yaml", "--only", "call-health", "-v", "--format", format]);
        let report = output.exits(0);

        assert!(report.contains("calls port 5433 of Service shop/db"), "{report}");
        assert!(report.contains("variable DATABASE_URL from Secret orders"), "{report}");
        assert!(report.contains("this may affect shop.example.com/checkout"), "{report}");
        assert!(!output.transcript().contains("hunter2"), "{report}");
    }
}

#[test]
fn a_selector_that_misses_the_server_is_found_in_manifests() {
    let cli = cli();
    cli.write("shop.yaml", SHOP.replace("spec: {selector: {app: db}", "spec: {selector: {app: bd}"));

    let output = cli.run(["check", "-f", "shop.yaml", "--strict", "--format", "json"]);

    assert!(output.exits(1).contains("selector app=bd does not match the pods of StatefulSet shop/db"));
}

#[test]
fn a_selection_has_only_the_unverified_calls_of_its_workloads() {
    let cli = cli();
    cli.write("shop.yaml", SHOP.replace("@db/", "@ledger/"));
    let check = |object| cli.run(["check", object, "-f", "shop.yaml"]).transcript();

    assert!(
        check("deploy/orders").contains("not verified: call from shop/orders"),
        "{}",
        check("deploy/orders")
    );
    assert!(!check("statefulset/db").contains("not verified"), "{}", check("statefulset/db"));
}

#[test]
#[ignore = "slow"]
fn downtime_in_an_upgrade_is_drawn_from_the_route_to_the_database() {
    let cli = cli();
    cli.write("shop.yaml", SHOP);

    let output = cli.run(["rehearse", "-f", "shop.yaml", "--controllers", "model", "--format", "html"]);
    let page = output.transcript();

    assert!(page.contains(", which affects orders and shop.example.com/checkout"), "{page}");
    let path = "<li>shop.example.com/checkout</li><li><small>Deployment</small> shop/orders</li><li><small>Service</small> shop/db</li>";
    assert!(page.contains(path), "{page}");
}
