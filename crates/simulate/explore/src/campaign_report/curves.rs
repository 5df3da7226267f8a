//! Plots each figure over a series of campaigns that differ in their load or in one parameter.

use super::chapter::ChapterBuilder;
use super::format_figure;
use object::OrderBy;
use report::{Chapter, Chart, ChartKind, Examined, Table};
use scenario::{CampaignResult, RunError, ScenarioFile, Settings};

/// One value on the axis of a curve.
#[derive(Clone, Debug)]
pub struct Point {
    /// The value as the user wrote it.
    pub text: String,
    pub value: f64,
    pub settings: Settings,
}

/// Returns the chapter for a series of campaigns. `results` has one entry for each of `points`.
pub fn chapter(
    file: &ScenarioFile,
    path: Option<&str>,
    axis: &str,
    points: &[Point],
    results: &[CampaignResult],
) -> Result<Chapter, RunError> {
    let runs = results.iter().map(|result| result.runs.len()).sum();
    let mut curves =
        Chapter::new("curves", &format!("{} over {axis}", file.name()), Examined::count(runs, "run"));
    for (Point { text, settings, .. }, result) in points.iter().zip(results) {
        let scenario = file.resolve(settings)?;
        let mut chapter = ChapterBuilder { scenario: &scenario, settings, file, path, result }.chapter();
        chapter.checks.iter_mut().for_each(|check| check.name = format!("{} at {text}", check.name));
        let of_checks = chapter.checks.iter_mut().flat_map(|check| &mut check.findings);
        for finding in of_checks.chain(&mut chapter.findings) {
            finding.title = format!("at {axis} = {text}, {}", finding.title);
        }
        curves.gaps.append(&mut chapter.gaps);
        curves.checks.append(&mut chapter.checks);
        curves.findings.append(&mut chapter.findings);
    }

    let first = points.iter().zip(results).find(|(_, result)| result.violated().next().is_some());
    curves.headline = first
        .map_or(format!("No property was violated at any value of {axis}"), |(point, _)| {
            format!("A property is first violated at {axis} = {}", point.text)
        });

    let mut table = Table::new(
        "Median of each measurement (– means no value, or no recovery)",
        [axis].into_iter().chain(points.iter().map(|it| &*it.text)),
    );
    let specs = points.first().map(|point| file.resolve(&point.settings)).transpose()?;
    for name in results
        .iter()
        .flat_map(|result| &result.runs)
        .take(1)
        .flat_map(|run| &run.figures)
        .map(|figure| &figure.name)
    {
        let values: Vec<Option<f64>> = results.iter().map(|result| median(result, name)).collect();
        table.row([name.clone()].into_iter().chain(values.iter().map(|value| {
            value
                .zip(specs.as_ref())
                .map_or("–".to_owned(), |(value, scenario)| format_figure(scenario, name, value))
        })));

        let measured = points.iter().zip(&values).filter_map(|(point, value)| Some((point.value, (*value)?)));
        let chart =
            Chart::new(format!("{name} over {axis}"), ChartKind::Line, axis, name).series(name, measured);
        // A measurement that is the same at every point gets no chart.
        curves.charts.extend(values.windows(2).any(|pair| pair[0] != pair[1]).then_some(chart));
    }

    curves.tables.push(table);
    Ok(curves)
}

/// Returns the median of a figure; `None` if at least half of the runs have no value for it.
fn median(result: &CampaignResult, figure: &str) -> Option<f64> {
    let mut values: Vec<f64> = result.runs.iter().filter_map(|run| run.figure(figure)).collect();
    values.order_by(f64::total_cmp);
    values.get(result.runs.len() / 2).map(|value| (value * 1000.0).round() / 1000.0)
}
