//! Measurements, tables and charts.

use serde::{Deserialize, Serialize};

/// A measurement with its unit and an optional goal.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Figure {
    pub name: String,
    /// Always finite.
    pub value: f64,
    /// The unit, empty for a plain count.
    #[serde(default)]
    pub unit: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub goal: Option<Goal>,
}

impl Figure {
    /// Creates a figure without a goal. A value that is not finite becomes 0, because JSON cannot represent
    /// it.
    pub fn new(name: impl Into<String>, value: f64, unit: impl Into<String>) -> Self {
        let value = if value.is_finite() { value } else { 0.0 };
        Self { name: name.into(), value, unit: unit.into(), goal: None }
    }

    #[must_use]
    pub fn goal(mut self, goal: Goal) -> Self {
        self.goal = Some(goal);
        self
    }

    /// Formats the value with its unit.
    pub fn text(&self) -> String {
        quantity(self.value, &self.unit)
    }

    /// Formats the goal with the figure's unit: `≤ 30s`.
    pub(crate) fn goal_text(&self) -> Option<String> {
        self.goal.map(|goal| goal.text_in(&self.unit))
    }

    /// Returns whether the goal is met, or `None` if there is no goal.
    pub fn is_met(&self) -> Option<bool> {
        self.goal.map(|goal| goal.holds(self.value))
    }
}

/// The target value of a figure.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Goal {
    AtMost(f64),
    AtLeast(f64),
    Exactly(f64),
}

impl Goal {
    /// Returns whether a value meets the goal.
    pub fn holds(self, value: f64) -> bool {
        match self {
            Self::AtMost(limit) => value <= limit,
            Self::AtLeast(limit) => value >= limit,
            Self::Exactly(wanted) => value == wanted,
        }
    }

    /// Formats the goal: `≤ 4`.
    pub fn text(self) -> String {
        self.text_in("")
    }

    fn text_in(self, unit: &str) -> String {
        match self {
            Self::AtMost(limit) => format!("≤ {}", quantity(limit, unit)),
            Self::AtLeast(limit) => format!("≥ {}", quantity(limit, unit)),
            Self::Exactly(wanted) => format!("= {}", quantity(wanted, unit)),
        }
    }
}

/// A table of text cells.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Table {
    pub title: String,
    /// The column headings.
    pub columns: Vec<String>,
    /// Each row has one cell per column.
    pub rows: Vec<Vec<String>>,
}

impl Table {
    pub fn new<'a>(title: impl Into<String>, columns: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            title: title.into(),
            columns: columns.into_iter().map(str::to_owned).collect(),
            rows: Vec::new(),
        }
    }

    /// Adds a row; missing cells become empty, cells beyond the columns are dropped.
    pub fn row(&mut self, cells: impl IntoIterator<Item = impl Into<String>>) {
        let mut row: Vec<String> = cells.into_iter().map(Into::into).collect();
        row.resize(self.columns.len(), String::new());
        self.rows.push(row);
    }

    /// Pairs each cell with whether its column is numeric; see [`Table::numeric`].
    pub(crate) fn aligned<'a>(&self, row: &'a [String], numeric: &[bool]) -> Vec<(&'a str, bool)> {
        row.iter().map(String::as_str).zip(numeric.iter().copied()).collect()
    }

    /// Returns for each column whether all cells are numbers. Such columns are right-aligned.
    pub(crate) fn numeric(&self) -> Vec<bool> {
        (0..self.columns.len()).map(|column| self.is_numeric(column)).collect()
    }

    fn is_numeric(&self, column: usize) -> bool {
        let mut cells =
            self.rows.iter().filter_map(|row| row.get(column)).filter(|cell| !cell.is_empty()).peekable();
        let looks_numeric = |cell: &String| {
            let first = cell.trim_start_matches(['-', '+', '≤', '≥', ' ']).chars().next();
            first.is_some_and(|c| c.is_ascii_digit())
                && cell.chars().filter(|c| c.is_alphabetic()).count() <= 3
        };
        cells.peek().is_some() && cells.all(looks_numeric)
    }
}

/// How a chart draws its series.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ChartKind {
    /// Points joined by straight lines.
    #[default]
    Line,
    /// Each value holds until the next point: counts over time.
    Step,
    /// One bar per point and series.
    Bar,
}

/// Several series over one axis.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Chart {
    pub title: String,
    #[serde(default)]
    pub kind: ChartKind,
    /// Quantity and unit of the horizontal axis.
    #[serde(default)]
    pub x_label: String,
    /// Quantity and unit of the vertical axis.
    #[serde(default)]
    pub y_label: String,
    pub series: Vec<Series>,
    #[serde(default)]
    pub marks: Vec<Mark>,
}

impl Chart {
    pub fn new(
        title: impl Into<String>,
        kind: ChartKind,
        x_label: impl Into<String>,
        y_label: impl Into<String>,
    ) -> Self {
        Self {
            title: title.into(),
            kind,
            x_label: x_label.into(),
            y_label: y_label.into(),
            ..Self::default()
        }
    }

    #[must_use]
    pub fn series(mut self, name: impl Into<String>, points: impl IntoIterator<Item = (f64, f64)>) -> Self {
        let points = points.into_iter().filter(|(x, y)| x.is_finite() && y.is_finite()).map(|(x, y)| [x, y]);
        self.series.push(Series { name: name.into(), points: points.collect() });
        self
    }

    /// Adds a vertical line with a label.
    #[must_use]
    pub fn mark(mut self, x: f64, label: impl Into<String>) -> Self {
        if x.is_finite() {
            self.marks.push(Mark { x, label: label.into() });
        }
        self
    }
}

/// One named line of a chart.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Series {
    pub name: String,
    /// Points as `[x, y]`, x ascending.
    pub points: Vec<[f64; 2]>,
}

/// A labelled vertical line in a chart.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Mark {
    pub x: f64,
    pub label: String,
}

/// Formats a measurement with its unit, which may be empty: `9.7s`, `12.2 min`, `1 pod`.
pub fn quantity(value: f64, unit: &str) -> String {
    let is_time = matches!(unit, "s" | "ms" | "min" | "h");
    let value = if is_time && value.abs() >= 1.0 { (value * 10.0).round() / 10.0 } else { value };
    let is_noun = unit.len() > 3 && unit.bytes().all(|byte| byte.is_ascii_lowercase());
    match unit {
        "" | "s" | "ms" | "%" => format!("{}{unit}", number(value)),
        _ if value == 1.0 && is_noun => crate::chapter::counted(1, unit),
        _ => format!("{} {unit}", number(value)),
    }
}

/// Formats a number: thousands separators, no decimals for an integer, and three significant digits below
/// 100.
pub(crate) fn number(value: f64) -> String {
    if (value.fract() == 0.0 || value.abs() >= 100.0) && value.abs() < 1e15 {
        return grouped(value.round_ties_even() as i64);
    }
    let digits = match value.abs() {
        v if v >= 100.0 => 0,
        v if v >= 10.0 => 1,
        v if v >= 1.0 => 2,
        v if v >= 0.001 => 3,
        _ => 6,
    };
    let text = format!("{value:.digits$}");
    let text = if digits > 0 { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
    text.to_owned()
}

fn grouped(value: i64) -> String {
    let digits = value.unsigned_abs().to_string();
    let mut text = String::from(if value < 0 { "-" } else { "" });
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) && digits.len() > 4 {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_formatted_for_reading() {
        let written = [0.0, 300.0, 1234.0, 12345.0, -1_234_567.0, 0.1234, 2.71, 12.25, 1234.5].map(number);
        assert_eq!(written, ["0", "300", "1234", "12,345", "-1,234,567", "0.123", "2.71", "12.2", "1234"]);
    }

    #[test]
    fn measurements_have_a_unit_and_few_digits() {
        let all = [(9.671_765_987, "s"), (10.404_443_619, "s"), (0.0421, "s"), (12.26, "min"), (1.0, "pods")];
        assert_eq!(
            all.map(|(value, unit)| quantity(value, unit)),
            ["9.7s", "10.4s", "0.042s", "12.3 min", "1 pod"]
        );
        assert_eq!(quantity(12_345.6, ""), "12,346");
    }

    #[test]
    fn a_goal_is_met_or_not() {
        let pods = Figure::new("pods", 300.0, "").goal(Goal::AtMost(100.0));
        assert_eq!(pods.is_met(), Some(false));
        assert_eq!(Figure::new("pods", 100.0, "").goal(Goal::Exactly(100.0)).is_met(), Some(true));
        assert_eq!(Figure::new("pods", f64::NAN, "").value, 0.0);
    }

    #[test]
    fn rows_fit_the_columns() {
        let mut table = Table::new("seeds", ["seed", "verdict"]);
        table.row(["1"]);
        table.row(["2", "held", "superfluous"]);
        assert_eq!(table.rows, [["1", ""], ["2", "held"]]);
        assert_eq!(table.numeric(), [true, false]);
    }
}
