//! Measures the CPU time of one kind of request at a time, for small and for large pods, and solves for the costs.

use crate::client::{Call, Client};
use crate::cluster::{CONFIG_MAPS, Cluster, LABEL, THROTTLED, WORKLOAD_LOW};
use crate::{Result, Subject};
use futures_util::future::try_join_all;
use object::{Value, value, yaml};
use report::{Chapter, Examined, Table};
use scenario::rewrite::span;
use std::cell::Cell;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Each measurement ends after this time or this many requests.
const MEASUREMENT_TIME: Duration = Duration::from_secs(4);
const REQUESTS_MAX: u32 = 200_000;
/// The requests in flight for each core: enough to keep it busy.
const WORKERS_PER_CORE: u32 = 8;
const WATCHERS: usize = 100;
/// The numbers of pods and of their environment variables.
const SMALL: (usize, usize) = (800, 2);
const LARGE: (usize, usize) = (200, 80);
/// Matching an object with a selector is so cheap that it shows only in a list of this many.
const SCANNED: u32 = 8_000;

/// The CPU seconds of one request of each kind.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    pods: f64,
    kib: f64,
    get: f64,
    patch: f64,
    patch_with_watchers: f64,
    list: f64,
    /// Lists whose selector matches nothing, from the watch cache and from etcd.
    scan: f64,
    etcd_scan: f64,
}

type Time = fn(&Sample) -> f64;

/// The measured costs.
pub struct Profile {
    description: String,
    samples: [Sample; 2],
    /// The CPU seconds of a rejected request, and of matching one object with a selector.
    rejection: f64,
    scan: f64,
}

struct Meter<'a> {
    cluster: &'a Cluster,
    subject: &'a Subject<'a>,
    /// The CPU seconds of a measurement without requests, which include reading the metric.
    idle: f64,
}

impl Meter<'_> {
    /// Returns the CPU seconds of the server, and the numbers of successful and of rejected requests.
    async fn run(
        &self,
        what: &str,
        client: &Client,
        workers: u32,
        call: impl Fn() -> Call,
    ) -> Result<(f64, f64, f64)> {
        (self.subject.progress)(&format!("measuring {what}"));
        let before = self.cluster.cpu_seconds().await?;
        let end = Instant::now() + MEASUREMENT_TIME;
        let served = Cell::new(0);
        let rejected = Cell::new(0);
        let work = async |_| {
            while Instant::now() < end && served.get() + rejected.get() < REQUESTS_MAX {
                let call = call();
                match client.status(&call).await? {
                    200 => served.update(|count| count + 1),
                    429 => rejected.update(|count| count + 1),
                    code => return Err(call.failed(code, "the request failed during a measurement")),
                }
            }
            Ok(())
        };
        try_join_all((0..workers * self.subject.cores).map(work)).await?;
        let cpu = self.cluster.cpu_seconds().await? - before - self.idle;
        Ok((cpu.max(0.0), served.get().into(), rejected.get().into()))
    }

    async fn each(&self, what: &str, client: &Client, workers: u32, call: impl Fn() -> Call) -> Result<f64> {
        self.run(what, client, workers, call).await.map(|(cpu, served, _)| cpu / served.max(1.0))
    }

    async fn scan(&self) -> Result<f64> {
        let client = self.cluster.connect(WORKLOAD_LOW).await?;
        let call = || Call::get(format!("{CONFIG_MAPS}?resourceVersion=0&labelSelector={LABEL}%3Dnone"));
        let empty = self.each("selectors", &client, 2, call).await?;
        self.cluster.add_config_maps(SCANNED).await?;
        Ok((self.each("selectors", &client, 2, call).await? - empty) / f64::from(SCANNED))
    }

    async fn sample(&self) -> Result<Sample> {
        let cluster = self.cluster;
        let client = &self.cluster.connect(WORKLOAD_LOW).await?;
        let no_match = format!("labelSelector={LABEL}%3Dnone");
        let exact =
            format!("{no_match}&resourceVersionMatch=Exact&resourceVersion={}", cluster.revision().await?);
        let mut sample = Sample {
            pods: cluster.pods as f64,
            kib: cluster.pod_bytes as f64 / 1024.0,
            etcd_scan: self.each("lists from etcd", client, 2, || Cluster::list(&exact)).await?,
            get: self.each("gets", client, WORKERS_PER_CORE, || cluster.get()).await?,
            list: self.each("lists", client, 2, || Cluster::list("resourceVersion=0")).await?,
            scan: self
                .each("filtered lists", client, 2, || Cluster::list(&format!("{no_match}&resourceVersion=0")))
                .await?,
            patch: self.each("patches", client, WORKERS_PER_CORE, || cluster.patch()).await?,
            patch_with_watchers: 0.0,
        };
        let _watches = cluster.watch(WATCHERS).await?;
        sample.patch_with_watchers =
            self.each("watch events", client, WORKERS_PER_CORE, || cluster.patch()).await?;
        Ok(sample)
    }
}

/// Starts a control plane, measures it, and stops it.
pub async fn measure(subject: &Subject<'_>) -> Result<Profile> {
    let mut cluster = Cluster::start(subject).await?;
    cluster.throttle().await?;
    let mut samples = [Sample::default(); 2];
    let mut idle = 0.0;
    for (sample, (pods, variables)) in samples.iter_mut().zip([SMALL, LARGE]) {
        (subject.progress)("creating pods");
        cluster.fill(pods, variables).await?;
        let before = cluster.cpu_seconds().await?;
        sleep(MEASUREMENT_TIME).await;
        idle = cluster.cpu_seconds().await? - before;
        *sample = Meter { cluster: &cluster, subject, idle }.sample().await?;
    }
    let meter = Meter { cluster: &cluster, subject, idle };
    let client = cluster.connect(THROTTLED).await?;
    let (cpu, served, rejected) =
        meter.run("rejections", &client, 4 * WORKERS_PER_CORE, || cluster.get()).await?;
    let description = format!(
        "CPU times of kube-apiserver {} with {}, for pods in JSON",
        subject.binaries.version(),
        report::plural(subject.cores as usize, "core")
    );
    let rejection = (cpu - served * samples[1].get) / rejected.max(1.0);
    Ok(Profile { description, samples, rejection, scan: meter.scan().await? })
}

impl Profile {
    /// Returns the fields of `topology.costs`.
    pub(crate) fn costs(&self) -> Value {
        let [small, large] = self.samples;
        // Splits a time into a fixed part and a part per KiB. Noise must not make either negative.
        let line = |of: &dyn Fn(&Sample) -> f64| {
            let slope =
                ((of(&large) - of(&small)) / (large.kib - small.kib)).min(of(&large) / large.kib).max(0.0);
            ((of(&large) - slope * large.kib).max(0.0), slope)
        };
        let request = line(&|it| it.get).0;
        let (object, encode) = line(&|it| (it.list - it.scan) / it.pods);
        let decode =
            self.samples.iter().map(|it| (it.etcd_scan - it.scan) / (it.pods * it.kib)).sum::<f64>() / 2.0;
        // A write is also decoded by the watch cache, whose share cannot be measured separately.
        let cache_event = controlplane::Capacity::default_costs().cache_event.as_secs_f64();
        let (write, write_per_kib) =
            line(&|it| it.patch - request - cache_event - it.kib * (encode + 2.0 * decode));
        let (event, event_per_kib) = line(&|it| (it.patch_with_watchers - it.patch) / WATCHERS as f64);
        let time = |seconds: f64| {
            let nanos = (seconds.max(0.0) * 1e9) as u64;
            let unit = 10_u64.pow(nanos.max(100).ilog10() - 2);
            span(Duration::from_nanos((nanos + unit / 2) / unit * unit))
        };
        value!({
            "request": time(request), "object": time(object),
            "apiserver": {
                "reject": time(self.rejection.min(request)), "write": time(write), "writePerKiB": time(write_per_kib),
                "encodePerKiB": time(encode), "decodePerKiB": time(decode), "scan": time(self.scan),
                "watchEvent": time(event), "watchEventPerKiB": time(event_per_kib),
            },
        })
    }

    /// Returns the file that `topology.costs.profile` reads.
    pub fn to_yaml(&self) -> String {
        yaml::to_string(&value!({
            "apiVersion": scenario::API_VERSION, "kind": scenario::PROFILE_KIND,
            "description": &self.description, "costs": self.costs(),
        }))
    }

    /// Returns the chapter with the measurements.
    pub fn chapter(&self) -> Chapter {
        let mut chapter =
            Chapter::new("profile", "Cost profile", Examined::count(self.samples.len(), "sample"));
        chapter.headline = self.description.clone();
        let columns = self.samples.map(|it| format!("{} pods of {:.1} KiB", it.pods, it.kib));
        let mut table = Table::new("CPU time of one request", ["request", &columns[0], &columns[1]]);
        let rows: [(&str, Time); 6] = [
            ("get", |it| it.get),
            ("patch", |it| it.patch),
            ("patch with 100 watchers", |it| it.patch_with_watchers),
            ("list", |it| it.list),
            ("list that matches nothing", |it| it.scan),
            ("the same list from etcd", |it| it.etcd_scan),
        ];
        for (name, of) in rows {
            let [small, large] = self.samples.map(|it| report::quantity(1e3 * of(&it), "ms"));
            table.row([name.to_owned(), small, large]);
        }
        chapter.tables.push(table);
        chapter
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_costs_are_recovered_from_the_times_that_they_predict() {
        let sample = |pods: f64, kib: f64| {
            let request = 500e-6;
            let decode = 20e-6 * kib;
            let encode = 10e-6 * kib;
            let patch = request + encode + 2.0 * decode + 100e-6 + 2e-3 + 300e-6 * kib;
            let scan = request + pods * 200e-9;
            Sample {
                pods,
                kib,
                get: request + decode + encode,
                patch,
                patch_with_watchers: patch + 100.0 * (30e-6 + 2e-6 * kib),
                list: scan + pods * (5e-6 + encode),
                scan,
                etcd_scan: scan + pods * decode,
            }
        };
        let profile = Profile {
            description: String::new(),
            samples: [sample(800.0, 2.0), sample(200.0, 12.0)],
            rejection: 2e-4,
            scan: 200e-9,
        };
        let server = value!({
            "reject": "200µs", "write": "2ms", "writePerKiB": "300µs", "encodePerKiB": "10µs", "decodePerKiB": "20µs",
            "scan": "200ns", "watchEvent": "30µs", "watchEventPerKiB": "2µs",
        });
        assert_eq!(profile.costs(), value!({"request": "500µs", "object": "5µs", "apiserver": server}));
    }
}
