//! A scenario over the values of its load or of a parameter: each figure as a curve.

use super::{SimulateArgs, chapter::Told, charts};
use crate::commands::{Answer, programs};
use crate::console::Console;
use crate::failure::Failure;
use object::GoDuration;
use report::{Chapter, Chart, ChartKind, Draft, Source, Table};
use scenario::{Campaign, CampaignResult, RecordOptions, Settings};

/// The most values of one curve.
const POINTS_MAX: usize = 50;

/// Gives what varies, and each of its values: as it is written, as a number, and as settings.
fn points(args: &SimulateArgs, base: &Settings) -> Result<(String, Vec<Point>), Failure> {
    let Some(over) = &args.over else {
        let point =
            |load: &u32| (load.to_string(), f64::from(*load), Settings { load: Some(*load), ..base.clone() });
        return Ok(("requests a second".to_owned(), args.load.iter().map(point).collect()));
    };
    let refuse = |why: String| {
        Failure::usage(format!("--over {over}: {why}"))
            .hint("write it as in replicas=10,100,1000 or lag=1m,5m")
    };
    let (name, values) = over.split_once('=').ok_or_else(|| refuse("no values".to_owned()))?;
    let points = values.split(',').map(|text| {
        let number = text.parse().ok().or_else(|| Some(GoDuration::parse(text).ok()?.to_std().as_secs_f64()));
        let mut settings = base.clone();
        settings.parameters.insert(name.to_owned(), text.to_owned());
        Ok((
            text.to_owned(),
            number.ok_or_else(|| refuse(format!("{text:?} is no number and no duration")))?,
            settings,
        ))
    });
    Ok((name.to_owned(), points.collect::<Result<_, Failure>>()?))
}

type Point = (String, f64, Settings);

/// Gives the median of a figure; nothing if half of the runs or more could not measure it.
fn median(result: &CampaignResult, figure: &str) -> Option<f64> {
    let mut values: Vec<f64> = result.runs.iter().filter_map(|run| run.figure(figure)).collect();
    values.sort_by(f64::total_cmp);
    values.get(result.runs.len() / 2).map(|value| (value * 1000.0).round() / 1000.0)
}

pub(super) fn run(
    args: &SimulateArgs,
    campaign: &Campaign<'_>,
    own: Option<&str>,
    console: &Console,
    bar: &indicatif::ProgressBar,
) -> Result<Answer, Failure> {
    let (file, (axis, mut points)) = (campaign.file, points(args, &campaign.settings)?);
    points.sort_by(|one, other| one.1.total_cmp(&other.1));
    points.dedup_by(|one, other| one.1 == other.1);
    if points.len() > POINTS_MAX {
        return Err(Failure::usage(format!(
            "{} values of {axis}: a curve has at most {POINTS_MAX}",
            points.len()
        )));
    }
    points.iter_mut().try_for_each(|(.., settings)| programs::load(file, settings, console))?;
    bar.set_length((args.seeds.end - args.seeds.start).saturating_mul(points.len() as u64));
    let (mut draft, mut results) =
        (Draft::new("simulate", Source::new("simulation", file.name())), Vec::new());
    let mut curves = Chapter::new("curves", &format!("{} over {axis}", file.name()));
    for (text, _, settings) in &points {
        let scenario = file.resolve(settings).map_err(scenario::RunError::from)?;
        let result = Campaign { settings: settings.clone(), ..campaign.clone() }.run(&|_| bar.inc(1))?;
        let mut told = Told { scenario: &scenario, settings, file: own, result: &result }.chapter();
        told.checks.iter_mut().for_each(|check| check.name = format!("{} at {text}", check.name));
        curves.checks.append(&mut told.checks);
        curves.findings.append(&mut told.findings);
        results.push(result);
    }
    let first = points.iter().zip(&results).find(|(_, result)| result.violated().next().is_some());
    curves.headline = first.map_or("no property is violated at any value".to_owned(), |((text, ..), _)| {
        format!("the first violation is at {axis} = {text}")
    });
    let mut table = Table::new(
        "Medians; – where there was nothing to measure, or no recovery",
        [&*axis].into_iter().chain(points.iter().map(|it| &*it.0)),
    );
    for name in results
        .iter()
        .flat_map(|result| &result.runs)
        .take(1)
        .flat_map(|run| &run.figures)
        .map(|figure| &figure.name)
    {
        let values: Vec<Option<f64>> = results.iter().map(|result| median(result, name)).collect();
        table.row(
            [name.clone()]
                .into_iter()
                .chain(values.iter().map(|value| value.map_or("–".to_owned(), |it| it.to_string()))),
        );
        let measured = points.iter().zip(&values).filter_map(|(point, value)| Some((point.1, (*value)?)));
        let chart =
            Chart::new(format!("{name} over {axis}"), ChartKind::Line, &axis, name).series(name, measured);
        curves.charts.extend(values.windows(2).any(|pair| pair[0] != pair[1]).then_some(chart));
    }
    curves.tables.push(table);
    if let Some((text, _, settings)) =
        points.last().filter(|_| args.output.format() == crate::output::Format::Html)
    {
        let mut waits =
            charts::waits(&scenario::run(file, settings, args.seeds.start, &RecordOptions::default())?);
        if let Some(chart) = &mut waits {
            chart.title += &format!(" at {axis} = {text}");
        }
        curves.charts.extend(waits);
    }
    bar.finish_and_clear();
    draft.chapters.push(curves);
    Ok(Answer::Report(Box::new(draft.conclude())))
}
