//! `cargo xtask incidents`: injects faults into a real cluster, scores `seaworthy check --logs`, and applies its remedies.
//!
//! This is not part of `cargo xtask test`, because it takes 45 minutes and needs root.

use crate::test::packages::{self, Package};
use crate::{Failure, tier};

/// What xtask/cluster/servers-root.sh copies into the image of the pods, and Prometheus for the test of usage.
pub(crate) const PACKAGES: &[Package] = &[
    ("/usr/sbin/nginx", "nginx-light"),
    ("/usr/bin/redis-server", "redis-server"),
    ("/usr/lib/postgresql", "postgresql"),
    ("/usr/lib/python3/dist-packages/psycopg2", "python3-psycopg2"),
    ("/usr/lib/python3/dist-packages/redis", "python3-redis"),
    ("/usr/lib/python3/dist-packages/requests", "python3-requests"),
    ("/usr/bin/prometheus", "prometheus"),
];

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    if let Some(argument) = arguments.first() {
        let help = "to run only some cases, set SEAWORTHY_INCIDENTS_ONLY, for example to r01,u";
        return Err(Failure::new(format!("unexpected argument {argument:?}"), help));
    }

    packages::ensure(PACKAGES)?;
    tier::run_on_clusters("incidents", &["1.34.3"], "test(/^external::(incidents::check_|usage::)/)", &[])
}
