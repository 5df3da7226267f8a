//! Tests the observer of harm on pods that a custom resource owns.

use object::{Time, Value, value};
use report::ObjectRef;
use rules::harm::{Availability, Harm, Observer, Outage, Recovery, has_ready_pod};
use std::time::Duration;
use view::View;

fn member(number: u64) -> Value {
    let name = format!("orders-{number}");
    let owner = value!({"apiVersion": "example.com/v1", "kind": "Database", "name": "orders", "uid": "orders", "controller": true});

    value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"namespace": "shop", "name": name.as_str(), "labels": {"app": "orders"}, "ownerReferences": [owner]},
        "spec": {"restartPolicy": "Always", "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name.as_str()}}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    })
}

fn database(replicas: i64) -> Value {
    value!({
        "apiVersion": "example.com/v1", "kind": "Database", "metadata": {"namespace": "shop", "name": "orders", "uid": "orders"},
        "spec": {"replicas": replicas},
    })
}

fn service() -> Value {
    value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "shop", "name": "orders"},
        "spec": {"selector": {"app": "orders"}},
    })
}

fn view(members: u64, others: &[Value]) -> View {
    View::from_objects((0..members).map(member).chain(others.iter().cloned()), Time::default())
}

/// Of three members, `lost` are deleted at 10 s, and `returned` are back at 40 s.
fn check(others: &[Value], lost: u64, returned: u64) -> Vec<Outage> {
    let mut observer = Observer::begin(view(3, others).snapshot());

    for pod in (0..lost).map(member) {
        observer.note_pod(Some(&pod), None, Duration::from_secs(10));
    }
    for pod in (0..returned).map(member) {
        observer.note_pod(None, Some(&pod), Duration::from_secs(40));
    }
    observer.outages(Duration::from_secs(100))
}

#[test]
fn an_outage_lasts_until_the_majority_is_back() {
    let outage = |lost, returned| {
        check(&[], lost, returned).pop().map(|it| (it.harm, it.duration.as_secs(), it.recovers))
    };

    assert_eq!(outage(1, 0), None);
    assert_eq!(outage(2, 1), Some((Harm::BelowMajority, 30, true)));
    assert_eq!(outage(3, 1), Some((Harm::Down, 90, false)));
}

#[test]
fn a_service_shows_that_its_workload_is_down_but_not_a_lost_majority() {
    let is_shown = |lost, returned| check(&[service()], lost, returned).pop().unwrap().is_shown_by_service;

    assert_eq!([is_shown(3, 3), is_shown(2, 2), is_shown(3, 1)], [true, false, false]);
}

#[test]
fn a_workload_that_is_scaled_down_or_deleted_has_no_lasting_harm() {
    let subject = check(&[database(3)], 2, 0).remove(0).subject;
    let recovery = |members, others: &[Value]| Availability::of(&view(members, others)).recovery(&subject);

    assert_eq!(recovery(1, &[database(3)]), Recovery::Lasting(Harm::BelowMajority));
    assert_eq!(recovery(1, &[database(1)]), Recovery::Up);
    assert_eq!(recovery(0, &[database(0)]), Recovery::Stopped);
    assert_eq!(recovery(0, &[]), Recovery::Stopped);
}

#[test]
fn a_service_with_only_a_terminating_pod_has_not_recovered() {
    let terminating = member(0).with(&["metadata", "deletionTimestamp"], "2026-01-31T09:30:00Z");
    let is_up = |pod| has_ready_pod(&view(0, &[service(), pod]), &ObjectRef::of(&service()));

    assert_eq!([member(0), terminating].map(is_up), [true, false]);
}

#[test]
fn a_terminating_pod_causes_an_outage_unless_a_ready_pod_takes_over() {
    let terminating = member(0).with(&["metadata", "deletionTimestamp"], "2026-01-31T09:30:00Z");
    let standby = member(1).with(&["metadata", "labels", "app"], "standby");

    let has_outage = |successor: Option<&Value>| {
        let mut observer = Observer::begin(view(1, &[service(), standby.clone()]).snapshot());
        observer.note_pod(Some(&member(0)), Some(&terminating), Duration::ZERO);
        observer.note_pod(successor, Some(&member(1)), Duration::from_millis(100));
        !observer.outages(Duration::from_secs(100)).is_empty()
    };
    assert_eq!([None, Some(&standby)].map(has_outage), [true, false]);
}
