//! The finding code of a step in a workflow, a steps file or a scenario.

crate::define_codes! {
    family: Workflow;

    STEP_FAILED {
        outcome: Fail,
        meaning: "a test step failed, for example in a Test Workflow or a simulation",
        example: "TestWorkflow smoke: step \"front page\" failed: the command exited with code 22",
        causes: &[
            "The command of a workflow step exited with a code other than 0. If the step has `optional` set, this is a warning.",
            "A `waitFor`, `drain` or `check` step reached its `timeout` before the cluster was in the expected state.",
            "The API server rejected the request of a step, for example because the object already exists.",
        ],
        advice: &[
            "Read the error in the title. If a workflow step ran `seaworthy check` or `probe`, fix the findings that are listed with this one.",
            "For a workflow, run again with `-v` to see the failed JUnit test cases and the last 20 lines of the step's output.",
            "Inspect the object that the step waited for with `kubectl describe`.",
            "If the cluster is only slow, raise the `timeout` of the step, or add `retry` to a workflow step.",
        ],
    }
}
