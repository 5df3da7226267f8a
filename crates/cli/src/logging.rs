//! Writes `tracing` events, redacted. `SEAWORTHY_LOG` sets the level and `SEAWORTHY_LOG_FORMAT` the format.

use pipeline::failure::Failure;
use std::io::Write;
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::fmt::format::{FormatEvent, FormatFields, Writer};
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, layer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::{Layer, Registry};

/// Only our own crates are logged, because libraries may log headers and frames.
const CRATES: [&str; 12] = [
    "seaworthy",
    "active_checks",
    "copy",
    "daemon",
    "guest",
    "host",
    "kubeclient",
    "live_cluster",
    "probe",
    "sim_server",
    "source",
    "workflow",
];

/// Installs the subscriber. Only `serve` logs by default, at level info. Its log is its output, so it goes to
/// stdout; all other commands log to stderr.
pub(crate) fn install(is_server: bool) -> Result<(), Failure> {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let invalid = |name: &str, value: &str, allowed: &str| {
        Failure::usage(format!("invalid {name} {value:?}")).hint(format!("use {allowed}"))
    };
    let level = match variable("SEAWORTHY_LOG") {
        Some(level) => {
            level.parse().map_err(|_| invalid("SEAWORTHY_LOG", &level, "off, error, warn, info or debug"))?
        }
        None if is_server => LevelFilter::INFO,
        None => LevelFilter::OFF,
    };
    let layer = match variable("SEAWORTHY_LOG_FORMAT").as_deref() {
        None | Some("text") => {
            layer().event_format(Text).with_writer(move || Sink { is_server, is_json: false }).boxed()
        }
        Some("json") => {
            layer().json().flatten_event(true).with_writer(move || Sink { is_server, is_json: true }).boxed()
        }
        Some(format) => return Err(invalid("SEAWORTHY_LOG_FORMAT", format, "text or json")),
    };
    let filter = filter_fn(move |event| {
        *event.level() <= level
            && event.target().split("::").next().is_some_and(|name| CRATES.contains(&name))
    });
    tracing::subscriber::set_global_default(Registry::default().with(layer.with_filter(filter)))
        .map_err(|error| Failure::internal(error.to_string()))
}

/// Formats info and above as the bare message, and debug events with their time, source and fields.
struct Text;

impl<S: Subscriber + for<'a> LookupSpan<'a>, N: for<'a> FormatFields<'a> + 'static> FormatEvent<S, N>
    for Text
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> std::fmt::Result {
        if *event.metadata().level() >= Level::DEBUG {
            SystemTime.format_time(&mut writer)?;
            write!(writer, " {} {}: ", event.metadata().level(), event.metadata().target())?;
            context.format_fields(writer.by_ref(), event)?;
            return writeln!(writer);
        }
        let mut written = Ok(());
        event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
            if field.name() == "message" {
                written = writeln!(writer, "{value:?}");
            }
        });
        written
    }
}

/// The subscriber writes each event with one call, so a secret is never split between two.
struct Sink {
    is_server: bool,
    is_json: bool,
}

impl Write for Sink {
    fn write(&mut self, event: &[u8]) -> std::io::Result<usize> {
        let text = String::from_utf8_lossy(event);
        let redacted = if self.is_json { redact::json(&text).into_owned() } else { redact::text(&text) };
        let sink: &mut dyn Write =
            if self.is_server { &mut std::io::stdout() } else { &mut std::io::stderr() };
        // A closed log must not stop the command.
        drop(sink.write_all(redact::without_runner_commands(&redacted).as_bytes()));
        Ok(event.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
