//! The finding codes of the sample reports.

report::define_codes! {
    family: Check;

    POD_CRASH_LOOP {
        outcome: Fail,
        meaning: "a container keeps crashing",
        causes: &["The application fails at startup.", "Its `command` is wrong."],
        remedy: &["kubectl logs -n {namespace} {name}", "fix the error", "or roll back:", "helm rollback RELEASE"],
        advice: &["Check the probes too."],
    }

    BUG_FOUND { outcome: Fail, meaning: "a search found a bug", }
    CLAIM_LOST { outcome: Fail, meaning: "a PVC has lost its volume", }
    CLAIM_UNUSED { outcome: Warn, meaning: "no pod uses a PVC", }
    POD_FAILED { outcome: Fail, meaning: "a pod has failed", }
    PROPERTY_VIOLATED { outcome: Fail, meaning: "a run violated a property", }
    VOLUME_ATTACH_FAILED { outcome: Fail, meaning: "a volume cannot be attached", }
}

#[test]
fn one_remedy_serves_the_finding_and_the_explanation() {
    let finding = POD_CRASH_LOOP.finding(report::ObjectRef::new("v1", "Pod", "shop", "cart"), "it crashes");
    assert_eq!(
        finding.remedy,
        ["kubectl logs -n shop cart", "fix the error", "or roll back:", "helm rollback RELEASE"]
    );

    assert_eq!(
        POD_CRASH_LOOP.rule().how_to_fix(),
        [
            "Run `kubectl logs -n NAMESPACE NAME`.",
            "Fix the error.",
            "Or roll back: `helm rollback RELEASE`.",
            "Check the probes too."
        ]
    );
}
