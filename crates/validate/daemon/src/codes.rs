//! The finding codes of Report objects and `serve`.

report::define_codes! {
    family: Reporting;

    COULD_NOT_LOOK {
        outcome: Error,
        meaning: "a scheduled or published report is incomplete, because reading from the Kubernetes API failed",
        example: "route-health: secrets could not be read: forbidden (403); cannot check the certificate in Secret shop/shop-tls",
        causes: &[
            "The ServiceAccount lacks the RBAC permission to list a resource.",
            "The API server, or an aggregated API, was unreachable or timed out.",
        ],
        advice: &[
            "Print the required ClusterRole with `seaworthy check --rbac`, and grant it.",
            "Run the command manually with `-v` to see the full error.",
        ],
    }

    DECISION_NOT_GO {
        outcome: Fail,
        meaning: "the decision of a task with `notify: decision` is No-go, or Undecided, which is a warning",
        example: "Decision of task trial: No-go (2 failures)",
        causes: &[
            "A workload does not survive a failure or the upgrade that the task simulates.",
            "The task cannot read something that its decision depends on, such as Secrets.",
        ],
        advice: &[
            "Open the report of the run in the web UI, and fix or waive its failures.",
            "If the decision is Undecided, settle or accept the gaps that the report lists.",
        ],
    }

    NOT_JUDGED {
        outcome: Skip,
        meaning: "Seaworthy did not read a resource type, such as Secrets, so objects of that type were not checked",
        example: "route-health: secrets were not read, so the rules that need them were skipped",
        causes: &[
            "The check ran with `--without-secrets`, so certificates and references to Secrets were not checked.",
            "The input does not contain a resource that the check needs.",
        ],
        advice: &[
            "To check these resources, remove `--without-secrets` and grant the permissions from `seaworthy check --rbac`.",
            "If the resources are excluded on purpose, no action is needed. The result does not affect the exit code.",
        ],
    }
}
