//! The finding codes of workflow runs.

report::define_codes! {
    family: Workflow;

    GIT_HOST_KEY_UNVERIFIED {
        outcome: Warn,
        meaning: "a Test Workflow cloned a repository over SSH without verifying the host's key",
        example: "TestWorkflow smoke: git@git.example.com:shop/tests.git was cloned without verifying the SSH host key",
        causes: &["The workflow does not set `GIT_SSH_KNOWN_HOSTS`, so anyone who can intercept the connection could supply the code that its steps run."],
        advice: &["Get the host's key from its operator, and set the variable `GIT_SSH_KNOWN_HOSTS` in `container.env` to its lines of a `known_hosts` file."],
    }

    STEP_TIMED_OUT {
        outcome: Fail,
        meaning: "a Test Workflow step did not finish within its timeout",
        example: "TestWorkflow smoke: step \"load test\" failed: the timeout expired",
        causes: &[
            "The command waits for a server that does not respond, or for input.",
            "The `timeout` of the step or of the workflow is too short for this cluster.",
        ],
        advice: &[
            "Run again with `-v` to see the last 20 lines of the step's output.",
            "Raise `timeout` on the step or in the workflow's `spec`.",
        ],
    }

    WORKFLOW_INVALID {
        outcome: Fail,
        meaning: "a Test Workflow file has an error, such as a misspelled field or an invalid expression",
        example: "smoke.yaml:9:5: unknown field \"shel\" in a step; did you mean \"shell\"?",
        causes: &[
            "A field is misspelled, has the wrong type, or is at the wrong level of indentation.",
            "An expression has a syntax error, or uses an unknown variable or function.",
            "An expression uses a parameter that is not declared in `spec.config`. This is a warning, because the caller may still set the parameter.",
            "A TestTrigger has an unknown field, event or resource, or has no `testSelector`.",
            "The workflow uses a template that is not in the given files. This is a warning, because the template may be in the cluster.",
        ],
        advice: &[
            "Correct the file at the line and column in the finding, and run `seaworthy workflow lint FILE` again.",
            "Pass the files of templates with `--with PATH`.",
        ],
    }
}
