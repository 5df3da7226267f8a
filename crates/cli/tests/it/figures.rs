//! Reads the output of `simulate --format json`.

/// Returns a measurement of one run.
#[track_caller]
pub fn figure(run: &serde_json::Value, name: &str) -> f64 {
    let figures = run["figures"].as_array().expect("figures");
    let found = figures.iter().find(|figure| figure["name"] == name).expect("the figure is there");
    found["value"].as_f64().expect("a number")
}
