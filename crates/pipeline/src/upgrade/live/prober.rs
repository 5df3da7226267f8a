//! The connectivity and load tests of a live upgrade, with the probes of `check --probe` and `probe --load`.

use crate::command_reports::CommandReports;
use active_checks::dependencies::{self, Probes, Settings};
use copy::{EgressError, EnforcementTest};
use kubeclient::{Client, ClientConfig};
use probe::{LoadOptions, Measurement, Routes};
use rehearse::{Enforcement, LoadTest, Prober};
use report::Chapter;
use rules::comparison::Observations;
use std::error::Error;
use std::time::Duration;
use view::View;

/// The timeout of one request of a load test.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

type BoxError = Box<dyn Error + Send + Sync>;

pub(super) struct ClusterProber<'a> {
    pub(super) access: &'a ClientConfig,
    pub(super) pods: active_checks::Options<'a>,
    pub(super) reports: &'a CommandReports,
}

impl ClusterProber<'_> {
    /// Deletes what an interrupted test of NetworkPolicies has left.
    pub(super) async fn clean_up(&self) -> Result<(), BoxError> {
        EnforcementTest::clean_up_upgrade(&Client::open(self.access).await?).await?;
        Ok(())
    }

    async fn read(&self, resources: &[&str]) -> Result<View, BoxError> {
        let options = source::Options {
            resources: Some(resources),
            reduce_secrets: Some(rules::calls::addresses_only),
            ..source::Options::default()
        };

        let client = Client::open(self.access).await?;
        Ok(source::read_cluster(&client, &options).await?.view)
    }
}

impl Prober for ClusterProber<'_> {
    async fn connections(&self, each_pod: bool) -> Result<Observations, BoxError> {
        let resources: Vec<&str> = dependencies::reads().chain(["nodes", "secrets"]).collect();
        let view = self.read(&resources).await?;

        // Addresses outside the cluster are left out, because those of a staging copy may be production's.
        let settings = Settings { is_in_cluster: self.access.is_own_cluster(), ..Settings::default() };
        let probes = Probes::plan(&view, settings, &|_| true);
        Ok(probes.observe(self.access, self.pods, each_pod).await?)
    }

    async fn enforcement(&self, node: &str) -> Result<Enforcement, BoxError> {
        let client = Client::open(self.access).await?;
        let nodes = [node.to_owned()];
        let test = EnforcementTest {
            client: &client,
            image: self.pods.image,
            timeout: self.pods.step_timeout,
            nodes: &nodes,
        };

        match test.run_in_upgrade().await {
            Ok(()) => Ok(Enforcement::Enforced),
            Err(EgressError::NotEnforced { .. }) => Ok(Enforcement::Missing),
            Err(EgressError::EnforcedLate { .. }) => Ok(Enforcement::Late),
            Err(error) => Err(error.into()),
        }
    }

    async fn load(&self, test: &LoadTest, baseline: Option<&Chapter>) -> Result<Chapter, BoxError> {
        let view = self.read(&[Routes::RESOURCES, Routes::GATEWAY_RESOURCES].concat()).await?;
        let targets = [Routes::load_target(&view, &test.url, self.access.is_own_cluster())?];

        let load = LoadOptions { rate: test.rate.into(), lasts: test.duration, limit: REQUEST_TIMEOUT };
        let blocks = probe::run_load(&targets, &load, &|_| {}).await?.swap_remove(0);

        let baseline = baseline.map(Measurement::read);
        Ok(Measurement::new(&load, blocks).chapter(&targets[0], baseline.as_ref(), false))
    }

    fn take_doubt(&self) -> Option<String> {
        self.reports.take_doubt()
    }
}
