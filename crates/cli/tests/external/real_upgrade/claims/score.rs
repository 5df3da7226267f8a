//! Compares claims with what happened.

use std::collections::BTreeMap;
use std::fmt;

const SETTLED_PERCENT_MIN: usize = 90;
/// Without this limit, a trial could pass by attaching an assumption to every claim.
const HOLDING_PERCENT_MIN: usize = 25;

/// What happened to a workload on the real cluster, from harmless to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Observed {
    StaysUp,
    BelowMajority,
    Down,
    /// It ends with fewer Ready pods than it had.
    LosesPods,
    BlocksDrain,
    NeverRecovers,
}

impl Observed {
    const ALL: [Self; 6] = [
        Self::StaysUp,
        Self::BelowMajority,
        Self::Down,
        Self::LosesPods,
        Self::BlocksDrain,
        Self::NeverRecovers,
    ];
}

#[derive(Clone)]
pub struct Row {
    pub workload: String,
    /// The fields of its claim in the JSON report.
    pub status: String,
    pub result: String,
    pub observed: Observed,
}

impl Row {
    fn claim(&self) -> String {
        if self.status == "violated" { format!("violated: {}", self.result) } else { self.status.clone() }
    }
}

impl fmt::Display for Row {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:25} {:14} {}", self.claim(), format!("{:?}", self.observed), self.workload)
    }
}

/// Returns the number of workloads for each pair of a claim and an observation.
pub fn confusion_table(rows: &[Row]) -> String {
    let mut counts: BTreeMap<String, [usize; Observed::ALL.len()]> = BTreeMap::new();
    for row in rows {
        counts.entry(row.claim()).or_default()[row.observed as usize] += 1;
    }

    let heading = Observed::ALL.map(|observed| format!("{:>15}", format!("{observed:?}"))).concat();
    let mut table = format!("{:25}{heading}\n", format!("{} claims", rows.len()));
    for (claim, counts) in counts {
        table += &format!("{claim:25}{}\n", counts.map(|count| format!("{count:15}")).concat());
    }
    table
}

/// Returns the reasons for which the test fails.
pub fn failures(rows: &[Row]) -> Vec<String> {
    let contradicted = rows.iter().filter(|row| row.status == "holds" && row.observed != Observed::StaysUp);
    let mut failures: Vec<String> = contradicted.map(Row::to_string).collect();

    let percent = |statuses: &[&str]| {
        100 * rows.iter().filter(|row| statuses.contains(&row.status.as_str())).count() / rows.len()
    };

    let settled = percent(&["holds", "assumed", "violated"]);
    if settled < SETTLED_PERCENT_MIN {
        failures.push(format!("only {settled}% of the claims are settled"));
    }

    let holding = percent(&["holds"]);
    if holding < HOLDING_PERCENT_MIN {
        failures.push(format!("only {holding}% of the claims hold without an assumption"));
    }
    failures
}

#[test]
#[ignore = "runs with the tests of real clusters"]
fn a_false_pass_fails_and_so_does_too_much_doubt() {
    // Returns whether ten workloads fail, of which `count` are as given and the others hold.
    let fails = |count: usize, status: &str, observed| {
        let row = Row { workload: String::new(), status: status.into(), result: String::new(), observed };
        let mut rows = vec![row.clone(); count];
        rows.resize(10, Row { status: "holds".into(), observed: Observed::StaysUp, ..row });
        !failures(&rows).is_empty()
    };

    for observed in Observed::ALL {
        assert_eq!(fails(1, "holds", observed), observed != Observed::StaysUp);
        assert!(!fails(1, "assumed", observed) && !fails(1, "unknown", observed));
    }
    assert!(fails(2, "unknown", Observed::StaysUp) && fails(8, "assumed", Observed::StaysUp));
}
