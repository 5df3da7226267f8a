use super::comparison::check;
use super::*;

fn resize(run: &mut Run, size: usize) {
    run.write(Sender::Test, "Shop", "shop", value!({"spec": {"size": size}}));
}

/// Creates a pod as Kubernetes does, without a write through the proxy.
fn start_pod(run: &mut Run) {
    *run.apply("Pod", "web", Value::map()) = Exchange::default();
}

fn stamped(minute: usize, second: usize) -> Value {
    Value::map()
        .with(&["metadata", "annotations", "restartedAt"], format!("2027-01-02T04:0{minute}:0{second}Z"))
}

/// Run 2 misses the first of two changes, run 3 the second.
fn restarts(run: &mut Run, number: usize, sizes: [usize; 2], restart: Script<'_>) {
    for (at, size) in sizes.into_iter().enumerate() {
        resize(run, size);
        if number != at + 2 {
            restart(run, size);
        }
    }
}

fn replace_pod(run: &mut Run, _size: usize) {
    run.delete(Sender::Operator, "Pod", "web");
    start_pod(run);
}

#[test]
fn a_pod_must_be_replaced_after_the_last_change() {
    let script: Script<'_> = &|run, number| {
        start_pod(run);
        restarts(run, number, [2, 3], &replace_pod);
    };
    check(script, "Pod web is not replaced");
}

#[test]
fn a_reverted_change_needs_no_replacement() {
    let script: Script<'_> = &|run, number| {
        resize(run, 1);
        start_pod(run);
        for size in [2, 1] {
            resize(run, size);
            if number < 2 {
                replace_pod(run, size);
            }
        }
    };
    assert_eq!(judge(script, 2, TestResult::Passed, ""), None);
}

#[test]
fn a_time_must_be_updated_after_the_last_change() {
    let script: Script<'_> = &|run, number| {
        run.apply("Worker", "web", Value::map());
        restarts(run, number, [2, 3], &|run, size| {
            run.apply("Worker", "web", stamped(number, size));
        });
    };
    check(script, "Worker web differs in metadata.annotations.restartedAt");
}

#[test]
fn a_time_must_be_set_unless_the_object_is_newer_than_the_change() {
    let script: Script<'_> = &|run, number| {
        if number != 2 {
            run.apply("Worker", "web", Value::map());
        }
        resize(run, 2);
        run.apply("Worker", "web", if number < 2 { stamped(0, 0) } else { Value::map() });
    };
    check(script, "Worker web differs in metadata.annotations.restartedAt");
}

#[test]
fn a_random_value_must_not_be_empty_unless_it_is_masked() {
    let script: Script<'_> = &|run, number| {
        run.apply("Secret", "login", Value::map().with(&["data", "p"], ["b25l", "dHdv", "c2l4", ""][number]));
    };
    check(script, "Secret login differs in data");

    let mut masked = baseline(script);
    masked.add_mask("Secret:data.p");
    let run = record(script, 3);
    assert!(masked.differences(Moment::End, &run.exchanges, &run.last).is_empty());
}

#[test]
fn a_map_with_random_keys_must_not_be_empty() {
    let script: Script<'_> = &|run, number| {
        let mut shop = value!({"status": {"size": 1}});
        if number != 3 {
            shop.set(&["status", "members", &format!("id{number}")], "up");
        }
        run.apply("Shop", "shop", shop);
    };
    check(script, "Shop shop differs in status.members");
}

#[test]
fn copies_of_a_password_must_be_equal_and_times_need_not() {
    let script: Script<'_> = &|run, number| {
        for (at, name) in ["client", "server"].into_iter().enumerate() {
            let password = format!("cGFzc3dvcmR{}", number + at * (number / 3));
            run.apply("Secret", name, stamped(number, at * (number / 2)).with(&["data", "p"], password));
        }
    };
    check(script, "Secret server differs in data");
}

#[test]
fn each_password_in_a_list_must_equal_its_copy() {
    for copies in [1, 2] {
        let script: Script<'_> = &|run, number| {
            let mut passwords = [0, 1].map(|at| Value::from(format!("password-{number}{at}")));
            run.apply("Worker", "client", value!({"spec": {"logins": (passwords[..copies].to_vec())}}));

            if number == 3 {
                passwords[0] = "generated-again".into();
            }
            run.apply("Worker", "server", value!({"spec": {"logins": (passwords.to_vec())}}));
        };
        check(script, "Worker server differs in spec.logins");
    }
}

#[test]
fn list_items_that_share_a_password_must_still_share_it() {
    let script: Script<'_> = &|run, number| {
        let logins: Value =
            (0..2).map(|at| Value::from(format!("password-{}", number + at * (number / 3)))).collect();
        run.apply("Worker", "web", value!({"spec": {"logins": logins}}));
    };
    check(script, "Worker web differs in spec.logins");
}

/// Returns a random value. In run 3, the second one is empty.
fn token(number: usize, at: usize) -> String {
    if number == 3 && at == 1 { String::new() } else { format!("token-{number}{at}") }
}

#[test]
fn each_list_item_must_have_its_random_value() {
    for section in ["spec", "status"] {
        let script: Script<'_> = &|run, number| {
            let members: Value =
                (0..2).map(|at| value!({"port": 80}).with(&["id"], token(number, at))).collect();
            run.apply("Worker", "web", Value::map().with(&[section, "members"], members));
        };
        check(script, &format!("Worker web differs in {section}.members"));
    }
}

#[test]
fn a_list_of_varying_length_may_be_shorter_but_not_empty() {
    let script: Script<'_> = &|run, number| {
        let ids: Value = (0..[2, 3, 1, 0][number]).map(|at| Value::from(token(number, at))).collect();
        run.apply("Shop", "shop", value!({"status": {"size": 1, "backups": ids}}));
    };
    check(script, "Shop shop differs in status.backups");
}

#[test]
fn each_object_with_a_generated_name_must_have_its_random_value() {
    let script: Script<'_> = &|run, number| {
        for (at, name) in ["worker-bcdfg", "worker-hjklm"].into_iter().enumerate() {
            let worker = value!({"metadata": {"generateName": "worker-"}});
            run.apply("Worker", name, worker.with(&["spec", "id"], token(number, at)));
        }
    };
    check(script, "Worker worker-* differs in spec.id");
}

/// After the change that replaces the pod, except in run 3, the test writes a size and another field.
fn rewrite(run: &mut Run, number: usize, size: usize) {
    start_pod(run);
    resize(run, 2);
    if number != 3 {
        replace_pod(run, 2);
    }
    run.write(Sender::Test, "Shop", "shop", value!({"spec": {"size": size, "owner": "me"}}));
}

#[test]
fn a_later_change_of_another_field_does_not_excuse_a_missed_replacement() {
    let script: Script<'_> = &|run, number| rewrite(run, number, 2);
    check(script, "Pod web is not replaced");
    assert!(baseline(script).optional_updates().is_empty());
}

#[test]
fn a_replacement_for_an_overwritten_change_is_not_verified() {
    let script: Script<'_> = &|run, number| rewrite(run, number, 3);
    assert_eq!(judge(script, 3, TestResult::Passed, ""), None);
    assert_eq!(baseline(script).optional_updates(), ["Pod <namespace-1>/web"]);
}
