//! Faults that are triggered by events, and the comparison with a fault-free run.

use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ListParams, ObjectMeta, PostParams};
use simtest::{Hold, Mask, SPARE_SERVER, Setup, Sim, Target, Trigger};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

/// Creates two Secrets. The buggy variant assumes that both exist if the first one does.
async fn pair(client: kube::Client, is_correct: bool) {
    let secrets = Api::<Secret>::default_namespaced(client);
    for name in ["clients", "peers"] {
        let metadata = ObjectMeta { name: Some(name.to_owned()), ..ObjectMeta::default() };
        if secrets.create(&PostParams::default(), &Secret { metadata, ..Secret::default() }).await.is_err()
            && !is_correct
        {
            break;
        }
    }
    std::future::pending().await
}

async fn crash_after(sim: Sim, name: &str, is_correct: bool) {
    let operator = sim.start("tls", move |client| pair(client, is_correct));
    let _armed = sim.when(&Trigger::new("Secret", name), move || operator.crash(SECOND));
    tokio::time::sleep(10 * SECOND).await;
}

#[test]
fn an_interrupted_write_is_found_without_any_rule() {
    let failure = |is_correct, mask: Option<Mask>| {
        Setup::new()
            .same_as_faultless(SECOND, mask)
            .explore(|sim| crash_after(sim, "clients", is_correct))
            .remove(0)
            .failure
    };
    let found = failure(false, None).unwrap();
    assert!(found.contains("Secret default/peers: 0 created"), "{found}");
    assert_eq!(failure(true, None), None);
    assert_eq!(failure(false, Some(Mask { name: "peers".to_owned(), ..Mask::default() })), None);
}

#[test]
#[should_panic(expected = "same-as-faultless was not tested")]
fn a_fault_that_never_fired_is_not_a_pass() {
    Setup::new().same_as_faultless(SECOND, []).run(|sim| crash_after(sim, "other", true));
}

#[test]
fn an_operator_that_restarts_against_a_stalled_server_repeats_its_work() {
    let once = async |client: kube::Client| {
        let secrets = Api::<Secret>::default_namespaced(client);
        if secrets.list(&ListParams::default().match_any()).await.unwrap().items.is_empty() {
            let metadata = ObjectMeta { generate_name: Some("key-".to_owned()), ..ObjectMeta::default() };
            secrets.create(&PostParams::default(), &Secret { metadata, ..Secret::default() }).await.unwrap();
        }
        std::future::pending::<()>().await;
    };
    let setup = Setup::new().cluster(|cluster| cluster.spare_apiserver = true).same_as_faultless(SECOND, []);
    let runs = setup.explore(|sim: Sim| async move {
        tokio::time::sleep(5 * SECOND).await;
        sim.hold(Target::new(SPARE_SERVER, "secrets"), Hold::Cache);
        let operator = sim.start("keys", once);
        let _armed =
            sim.when(&Trigger::new("Secret", "key-*"), move || operator.crash_to(SPARE_SERVER, SECOND));
        tokio::time::sleep(10 * SECOND).await;
    });
    assert!(runs[0].failure.as_ref().is_some_and(|it| it.contains("key-*: 2 created")), "{}", runs[0]);
}
