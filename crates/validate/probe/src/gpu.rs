//! Checks that each GPU computes correct results.
//!
//! Every device repeatedly runs a small kernel with known results, on more threads than it can run at once,
//! so that all of its processors take part. The probe uses the driver's library, which containers receive
//! with their device.

mod driver;

use crate::chapter::{FACTS_TABLE, finding_on};
use crate::codes;
use crate::format::bytes;
use crate::result::{ProbeFinding, ProbeResult};
use driver::{Driver, DriverError};
use report::{Chapter, CheckResult, Examined, Figure, ObjectRef, Outcome, Table, count_of};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

/// What a successful probe proves, for `--list` and the documentation.
pub const PROVES: &str = "each NVIDIA GPU computes correct results and is as fast as the others of its model";

/// The options of the target `gpu`, each with its description.
pub const OPTIONS: &[(&str, &str)] = &[("devices", "the minimum number of GPUs (default: 1)")];

/// The number of GPU threads. Each computes one result.
const THREADS: u32 = 1 << 19;
/// The number of iterations per thread.
const STEPS: u32 = 256;
/// The number of kernel launches per device.
const ROUNDS: usize = 10;
/// A device that is slower than the median of the others of its model by this factor causes a warning.
const SLOWER: f64 = 1.15;

/// The kernel in PTX, which the driver compiles for each device. It iterates on an integer and a float.
/// <https://docs.nvidia.com/cuda/parallel-thread-execution/>
const PROGRAM: &str = include_str!("gpu/answer.ptx");

/// Computes the expected result of a thread on the CPU.
fn answer(thread: u32) -> u32 {
    const FACTOR: f32 = f32::from_bits(0x3F7F_BE77);
    const SUMMAND: f32 = 1.25;
    let mut whole = thread;
    let mut fraction = thread as f32;
    for _ in 0..STEPS {
        whole = whole.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        fraction = fraction.mul_add(FACTOR, SUMMAND);
    }
    whole ^ fraction.to_bits()
}

/// The result of probing one device.
struct Device {
    name: String,
    result: ProbeResult,
    time: Option<Duration>,
}

impl Device {
    /// Returns a placeholder for devices that cannot be probed.
    fn missing(reason: String) -> Self {
        let mut result = ProbeResult::default();
        result.add_finding(codes::DEVICE_UNUSABLE, reason);
        Self { name: "missing".to_owned(), result, time: None }
    }
}

/// Probes every visible device. `wanted` is the expected number of devices, and `limit` applies to the driver's
/// initialization and to each device.
pub fn chapter(wanted: Option<u64>, limit: Duration) -> Chapter {
    let failed = |reason| Chapter::of_checks("gpu", "GPUs", [check(0, &Device::missing(reason))]);
    let load = || {
        let driver = Driver::load()?;
        let names: Vec<String> = (0..driver.count()).map(|number| driver.name(number)).collect();
        Ok((Arc::new(driver), names))
    };
    let (driver, names) = match within(limit, load) {
        Some(Ok(loaded)) => loaded,
        None => return failed(format!("the NVIDIA driver did not respond within {}s", limit.as_secs_f64())),
        // A container receives the library together with its devices.
        Some(Err(error @ DriverError::NotInstalled)) if wanted.is_some_and(|count| count > 0) => {
            return failed(error.to_string());
        }
        Some(Err(error)) => {
            let mut chapter = Chapter::new("gpu", "GPUs", Examined::NOTHING);
            chapter.errors.push(error.to_string());
            return chapter;
        }
    };

    let known: Arc<Vec<u32>> = Arc::new((0..THREADS).map(answer).collect());
    let mut devices: Vec<Device> =
        (0..).zip(names).map(|(number, name)| probe_device(&driver, number, name, &known, limit)).collect();
    compare(&mut devices);

    let mut checks: Vec<CheckResult> =
        devices.iter().enumerate().map(|(number, device)| check(number, device)).collect();
    let count = devices.len() as u64;
    // Even with `devices=0`, a probe that found no GPU has tested nothing.
    let expected = wanted.unwrap_or(1).max(1);
    if count < expected {
        let title = format!("found {}, expected {expected}", count_of(count, "GPU"));
        checks.push(check(devices.len(), &Device::missing(title)));
    }

    let mut chapter = Chapter::of_checks("gpu", "GPUs", checks);
    chapter.headline = format!("{}; the driver supports CUDA {}", count_of(count, "GPU"), driver.version());
    let mut facts = Table::new(FACTS_TABLE, ["device", "details"]);
    for (number, device) in devices.iter().enumerate() {
        if !device.result.facts.is_empty() {
            facts.row([name(number), device.result.facts.join(", ")]);
        }
        let time = device.time.map(|time| time.as_secs_f64() * 1000.0);
        chapter
            .figures
            .extend(time.map(|time| Figure::new(format!("device {number}, {}", device.name), time, "ms")));
    }
    chapter.tables.extend(Some(facts).filter(|facts| !facts.rows.is_empty()));
    chapter
}

fn name(number: usize) -> String {
    format!("gpu {number}")
}

/// Runs work on a separate thread, because a call to a hung driver never returns. Returns `None` after `limit`.
fn within<T: Send + 'static>(limit: Duration, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || sender.send(work()));
    receiver.recv_timeout(limit).ok()
}

fn probe_device(
    driver: &Arc<Driver>,
    number: i32,
    name: String,
    known: &Arc<Vec<u32>>,
    limit: Duration,
) -> Device {
    let driver = driver.clone();
    let known = known.clone();

    let mut device = Device { name, result: ProbeResult::default(), time: None };
    match within(limit, move || compute(&driver, number, &known)) {
        Some(Ok((free, total, time, wrong))) => {
            device.result.add_fact(format!("{} of {} memory free", bytes(free), bytes(total)));
            device.time = Some(time);
            if wrong > 0 {
                let all = u64::from(THREADS) * ROUNDS as u64;
                device.result.add_finding(
                    codes::DEVICE_WRONG,
                    format!("the GPU computed {wrong} of {all} test results incorrectly"),
                );
            } else {
                device.result.add_fact(format!(
                    "{} correct",
                    count_of(u64::from(THREADS) * ROUNDS as u64, "test result")
                ));
            }
        }
        Some(Err(error)) => device.result.add_finding(codes::DEVICE_UNUSABLE, error.to_string()),
        None => device.result.add_finding(
            codes::DEVICE_UNUSABLE,
            format!("the GPU test timed out after {}s", limit.as_secs_f64()),
        ),
    }
    device
}

/// Runs the kernel. Returns free memory, total memory, the time of the fastest round, and the number of wrong
/// results.
fn compute(driver: &Driver, number: i32, known: &[u32]) -> Result<(u64, u64, Duration, u64), DriverError> {
    let session = driver.open(number, PROGRAM, THREADS)?;
    let (free, total) = session.memory()?;
    let mut quickest = Duration::MAX;
    let mut wrong = 0;
    for _ in 0..ROUNDS {
        let began = Instant::now();
        session.run()?;
        quickest = quickest.min(began.elapsed());
        let answers = session.read()?;
        wrong += answers.iter().zip(known).filter(|(answer, known)| answer != known).count() as u64;
    }
    Ok((free, total, quickest, wrong))
}

/// Reports devices that are slower than others of the same model.
fn compare(devices: &mut [Device]) {
    let times: Vec<(String, Option<Duration>)> =
        devices.iter().map(|device| (device.name.clone(), device.time)).collect();

    for (number, device) in devices.iter_mut().enumerate() {
        let others =
            times.iter().enumerate().filter(|(other, (name, _))| *other != number && *name == device.name);
        let mut others: Vec<Duration> = others.filter_map(|(_, (_, time))| *time).collect();
        others.sort();

        // The lower median, so that two slow devices of three do not excuse each other.
        let middle = others.get(others.len().saturating_sub(1) / 2);
        let (Some(time), Some(middle)) = (device.time, middle) else { continue };
        if time.as_secs_f64() > middle.as_secs_f64() * SLOWER {
            let share = (time.as_secs_f64() / middle.as_secs_f64() - 1.0) * 100.0;
            device.result.add_finding_as(
                codes::DEVICE_SLOW,
                Outcome::Warn,
                format!("the GPU test took {share:.0}% longer than the median of this GPU model"),
            );
        }
    }
}

fn check(number: usize, device: &Device) -> CheckResult {
    let object = ObjectRef::new("", "Device", "", &format!("{number} ({})", device.name));
    let found = device.result.findings.iter().map(|found: &ProbeFinding| finding_on(object.clone(), found));
    CheckResult::new(&name(number), "accelerators", "the GPU computes correct results").with_findings(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns which of the devices, each with its model and its time in milliseconds, are reported as slow.
    fn slow(measured: &[(&str, u64)]) -> Vec<bool> {
        let device = |(name, time): &(&str, u64)| Device {
            name: (*name).to_owned(),
            result: ProbeResult::default(),
            time: Some(Duration::from_millis(*time)),
        };
        let mut devices: Vec<Device> = measured.iter().map(device).collect();
        compare(&mut devices);
        devices.iter().map(|device| !device.result.findings.is_empty()).collect()
    }

    #[test]
    fn a_device_is_compared_with_the_others_of_its_model() {
        assert_eq!(slow(&[("H100", 10), ("H100", 100)]), [false, true]);
        assert_eq!(slow(&[("H100", 100), ("H100", 10), ("H100", 100)]), [true, false, true]);
        assert_eq!(slow(&[("H100", 100), ("H100", 110)]), [false, false]);
        assert_eq!(slow(&[("H100", 10), ("T4", 100)]), [false, false]);
    }
}
