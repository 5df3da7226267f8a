//! The finding codes of `simulate` and `explore`.

report::define_codes! {
    family: Simulation;

    PROPERTY_VIOLATED {
        outcome: Fail,
        meaning: "a simulation violated a rule (property) from its scenario file",
        example: "ReplicaSet default/web: property replicaset-pods-bounded was violated in all 20 runs (seed 1 at 5m10.009s): 101 live pods (allowed: at most 100)",
        causes: &[
            "A controller has a bug that the scenario's faults expose, such as acting on a stale informer cache.",
            "The scenario reproduces a known Kubernetes bug and was run without `--fixed`.",
            "The property is stricter than what the controller guarantees, or its `within` deadline is too short.",
        ],
        advice: &[
            "Run the `seaworthy replay` command from the finding, with `--trace --kind commit`, to see every write of the failing run.",
            "Inspect the cluster at the moment of the violation with `seaworthy up --run KEY --stop-at PROPERTY`.",
            "For a built-in scenario, apply the known fix with `seaworthy simulate NAME --fixed`.",
        ],
    }

    PROPERTY_NEVER_REACHED {
        outcome: Fail,
        meaning: "a rule in a scenario file was not tested, because the situation it describes never occurred",
        example: "Scenario mine: property one-daemon-pod-per-node was not tested: nothing that it applies to occurred in 20 runs",
        causes: &[
            "The scenario creates no object of the kind that the property checks.",
            "The `namespace`, `name` or `kind` parameter of the property matches no object.",
            "A property with `kind: sometimes` was not true in any run.",
        ],
        advice: &[
            "Check the `parameters` of the property in the scenario file.",
            "Add an object or a step that the property applies to, or remove the property.",
            "For `kind: sometimes`, run more seeds with `--seeds`.",
        ],
    }

    PROPERTY_UNDECIDED {
        outcome: Fail,
        meaning: "a simulation ended before Seaworthy could tell whether a rule in the scenario file was met",
        example: "Scenario mine: the run ended before property replicas-converge was decided (in 2 of 20 runs, first with seed 4)",
        causes: &[
            "The run was aborted before the deadline of an `eventually` property.",
            "The run ended before the `within` time of the property had passed.",
            "The property names a finding code, and such a problem exists but is still within its grace period.",
        ],
        advice: &[
            "If the report also has `RUN_BROKEN_OFF`, fix that finding first.",
            "To outlast a grace period, increase `deadlines.liveness`, or shorten the period in the property's `parameters`.",
            "Increase `deadlines.runLength` in the scenario, or remove it so that Seaworthy computes the length.",
        ],
    }

    FAULT_NEVER_FIRED {
        outcome: Fail,
        meaning: "a failure that the scenario file should inject never occurred during the simulation",
        example: "Scenario mine: fault idle had no effect in 20 runs",
        causes: &[
            "No request or watch event of the fault's `client` and `resource` occurred while the fault was active.",
            "The event in `when`, or the step that starts the fault, did not occur before `deadlines.faultsStop`.",
        ],
        advice: &[
            "Find out when the client uses the resource, with `seaworthy replay KEY --trace --process CLIENT`.",
            "Change `at`, `for` or `when` of the fault so that it is active at that time.",
        ],
    }

    RUN_BROKEN_OFF {
        outcome: Fail,
        meaning: "a simulation was aborted, for example because a controller was stuck in a loop",
        example: "Scenario mine: the run was aborted: operator is in a hot loop: it sent 1204 writes in 3s that changed nothing (in 20 of 20 runs, first with seed 1)",
        causes: &[
            "A controller reconciles in a loop, for example because it writes a new timestamp to the status on every reconcile.",
            "The run took longer than `--time-limit` in real time.",
            "A simulated component panicked, which is a bug in Seaworthy.",
        ],
        advice: &[
            "Read the most frequent requests and the last log lines in the finding.",
            "Make the controller write only when something has changed, and requeue with a delay.",
            "If the run is only slow, increase `--time-limit`.",
        ],
    }

    PROGRAM_FAILED {
        outcome: Fail,
        meaning: "a controller panicked, hung or exited with an error during a simulation",
        example: "Scenario mine: operator failed after 12.4s: the controller panicked and recovered (in 3 of 20 runs, first with seed 2)",
        causes: &[
            "The controller panics on a state that a fault produces, such as an object that is missing from its cache.",
            "The controller exits at startup, because an argument, environment variable, file or RBAC permission is missing.",
            "With `seaworthy guest test`, a test failed or was still running when the run ended.",
        ],
        advice: &[
            "Read the controller's log with `seaworthy replay KEY --trace --process NAME`.",
            "Add missing `args`, `env` or `files` to the controller's entry in `topology.components`.",
            "Fix the controller, rebuild it with `seaworthy guest build`, and run the same seed again.",
        ],
    }

    UNEXPECTED_RESULT {
        outcome: Fail,
        meaning: "a simulation did not give the result that its scenario file expects",
        example: "Scenario mine: measurement peakPods is 200, but the scenario expects 300 (in 20 of 20 runs, first with seed 1)",
        causes: &[
            "The controller behaves differently than when the scenario was written.",
            "An option such as `--param`, `--without` or `--component` changed the run in a way that `expect` does not cover.",
        ],
        advice: &[
            "Run the scenario without overrides to see whether an option causes the difference.",
            "If the new result is correct, update `expect` in the scenario file.",
        ],
    }

    BUG_FOUND {
        outcome: Fail,
        meaning: "a simulation found a bug in a controller by injecting faults, such as restarts",
        example: "Scenario k8s-10147: bug 1: property replicaset-pods-bounded is violated",
        causes: &[
            "A controller acts on a stale informer cache, or does not recover from a lost response, a rejected request or a restart.",
            "The run differs from the run without faults in a harmless way, such as a regenerated Secret.",
        ],
        advice: &[
            "Read `bug.md` in the directory that the finding names.",
            "Reproduce the bug with `seaworthy replay DIR`. After a fix, verify it with `seaworthy simulate DIR/scenario.yaml`.",
            "If the difference is harmless, add a mask to the `same-as-faultless` property in a copy of `scenario.yaml`, and search that copy.",
        ],
    }

    CONTROLLER_UNHEALTHY {
        outcome: Fail,
        meaning: "your controller keeps failing in a simulation without any fault, so runs with faults would prove nothing",
        example: "Scenario mine: without faults, operator may not create pods/exec (denied 12 times between 48s and 3m10s)",
        causes: &[
            "The controller's RBAC roles lack a permission, or admission rejects one of its requests.",
            "The controller uses a kind or an API version that the simulated cluster does not serve.",
            "The controller runs a command in a pod or sends an HTTP request, and no rule under `behaviours` answers it.",
            "The controller keeps logging the same error, or its custom resource never becomes ready.",
        ],
        advice: &[
            "Add the line that the finding suggests to the scenario file.",
            "Read the controller's log with the `seaworthy replay` command from the finding, and add `--trace --process NAME`.",
            "If the problem is expected, list its key under `acceptedProblems` in the scenario file.",
        ],
    }
}
