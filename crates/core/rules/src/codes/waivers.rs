//! The finding code of waivers.

report::define_codes! {
    family: Reporting;

    WAIVER_EXPIRED {
        outcome: Warn,
        meaning: "the waiver for a known problem has expired, and the problem still exists",
        example: "Waiver POD_CRASH_LOOP of Deployment shop/*: the waiver expired on 2026-12-31, but the finding is still present (reason: being migrated)",
        causes: &["The `until` date of an entry in the `--waivers` file has been reached, and the problem was not fixed."],
        advice: &[
            "Ask the owner of the waiver to fix the finding, then remove the waiver.",
            "If the finding is still acceptable, set a later `until` date.",
        ],
    }
}
