//! `seaworthy simulate --load` and `--over`: one campaign for each value.

use super::SimulateArgs;
use crate::commands::programs;
use crate::console::Console;
use crate::outcome::CommandOutput;
use explore::campaign_report::curves::{Point, chapter};
use explore::campaign_report::queue_waits;
use object::{GoDuration, OrderBy};
use pipeline::failure::Failure;
use report::{Draft, Headline, Source};
use scenario::{Campaign, RecordOptions, Settings};

/// The maximum number of values.
const POINTS_MAX: usize = 50;

/// Returns the name of the axis and its points.
fn points(args: &SimulateArgs, base: &Settings) -> Result<(String, Vec<Point>), Failure> {
    let Some(over) = &args.over else {
        let point = |load: &u32| Point {
            text: load.to_string(),
            value: f64::from(*load),
            settings: Settings { load: Some(*load), ..base.clone() },
        };
        return Ok(("requests per second".to_owned(), args.load.iter().map(point).collect()));
    };
    let refuse = |reason: String| {
        Failure::usage(format!("--over {over}: {reason}"))
            .hint("expected NAME=A,B,…, such as replicas=10,100,1000 or lag=1m,5m")
    };
    let (name, values) = over.split_once('=').ok_or_else(|| refuse("the values are missing".to_owned()))?;
    let points = values.split(',').map(|text| {
        let number = text.parse().ok().or_else(|| Some(GoDuration::parse(text).ok()?.to_std().as_secs_f64()));
        let mut settings = base.clone();
        settings.parameters.insert(name.to_owned(), text.to_owned());
        let value = number.ok_or_else(|| refuse(format!("{text:?} is not a number or a duration")))?;
        Ok(Point { text: text.to_owned(), value, settings })
    });
    Ok((name.to_owned(), points.collect::<Result<_, Failure>>()?))
}

pub(super) fn run(
    args: &SimulateArgs,
    campaign: &Campaign<'_>,
    path: Option<&str>,
    console: &Console,
    bar: &indicatif::ProgressBar,
) -> Result<CommandOutput, Failure> {
    let file = campaign.file;
    let (axis, mut points) = points(args, &campaign.settings)?;
    points.order_by(|one, other| one.value.total_cmp(&other.value));
    points.dedup_by(|one, other| one.value == other.value);
    if points.len() > POINTS_MAX {
        return Err(Failure::usage(format!(
            "too many values for {axis}: got {}, and the limit is {POINTS_MAX}",
            points.len()
        )));
    }

    points.iter_mut().try_for_each(|point| programs::load(file, &mut point.settings, console))?;
    bar.set_length((campaign.seeds.end - campaign.seeds.start).saturating_mul(points.len() as u64));
    let mut results = Vec::new();
    for point in &points {
        let campaign = Campaign { settings: point.settings.clone(), ..campaign.clone() };
        results.push(super::health::run(&campaign, path, bar)?);
    }

    let mut curves = chapter(file, path, &axis, &points, &results)?;
    if let Some(Point { text, settings, .. }) =
        points.last().filter(|_| args.output.format() == crate::output::Format::Html)
    {
        let mut wait_chart =
            queue_waits(&scenario::run(file, settings, campaign.seeds.start, &RecordOptions::default())?);
        if let Some(chart) = &mut wait_chart {
            chart.title += &format!(" at {axis} = {text}");
        }
        curves.charts.extend(wait_chart);
    }
    bar.finish_and_clear();

    let mut draft = Draft::new("simulate", Source::new("simulation", file.name()));
    let is_violated = results.iter().any(|result| result.violated().next().is_some());
    draft.headline = if is_violated {
        Headline::default().failed(&curves.headline)
    } else {
        Headline::default().passed(&curves.headline)
    };
    draft.chapters.push(curves);
    Ok(CommandOutput::Report(Box::new(explore::campaign_report::conclude(draft))))
}
