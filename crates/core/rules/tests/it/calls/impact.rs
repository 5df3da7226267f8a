//! What an outage of the Service shop/web affects.

use report::Finding;

use super::{caller, deployment, service};
use crate::objects::object;
use crate::shop::Shop;

fn outage(shop: Shop) -> Finding {
    shop.crashing("@11:00", "exitCode: 1")
        .findings()
        .into_iter()
        .find(|finding| finding.code == "POD_CRASH_LOOP")
        .unwrap()
}

#[test]
fn an_outage_reaches_the_callers_of_callers_and_their_routes() {
    let rules =
        "[{host: shop.example.com, http: {paths: [{path: /checkout, backend: {service: {name: front}}}]}}]";
    let shop = Shop::new()
        .and(caller("orders", "http://web,http://front"))
        .and(service("orders", 80))
        .and(caller("front", "http://orders"))
        .and(service("front", 80))
        .and(object("networking.k8s.io/v1", "Ingress", "shop", &[("spec.rules", rules)]));

    let finding = outage(shop);

    assert!(
        finding.consequences[0].ends_with(", which affects orders, front and shop.example.com/checkout"),
        "{finding:?}"
    );
    let path = [
        "shop.example.com/checkout",
        "Deployment shop/front",
        "Deployment shop/orders",
        "Service shop/web",
        "Deployment shop/web",
    ];
    assert_eq!(finding.paths, [path]);
}

#[test]
fn telemetry_does_not_spread_an_outage() {
    let finding = outage(
        Shop::new()
            .and(deployment("orders", "env: [{name: OTEL_EXPORTER_OTLP_ENDPOINT, value: 'http://web'}]")),
    );

    assert!(!finding.consequences[0].contains("affects"), "{finding:?}");
}

#[test]
fn the_impact_of_a_thousand_callers_stays_short() {
    let finding = outage(
        (0..1000).fold(Shop::new(), |shop, number| shop.and(caller(&format!("c{number:03}"), "http://web"))),
    );

    assert!(
        finding.consequences[0].ends_with("which affects c000, c001, c002 and at least 197 more"),
        "{finding:?}"
    );
    assert_eq!(finding.paths.len(), 5);
}
