//! Runs a tier: tests that are too slow or need too much for `cargo xtask test`, and so have their own command.

use crate::Failure;
use crate::cluster::release;
use crate::test::packages::{self, Package};
use crate::test::{Nextest, Summary};

/// What xtask/cluster/servers-root.sh copies into the image of the pods, Prometheus for the test of usage, and what
/// Seaworthy's own image needs.
const PACKAGES: &[Package] = &[
    ("/usr/sbin/nginx", "nginx-light"),
    ("/usr/bin/redis-server", "redis-server"),
    ("/usr/lib/postgresql", "postgresql"),
    ("/usr/lib/python3/dist-packages/psycopg2", "python3-psycopg2"),
    ("/usr/lib/python3/dist-packages/redis", "python3-redis"),
    ("/usr/lib/python3/dist-packages/requests", "python3-requests"),
    ("/usr/bin/prometheus", "prometheus"),
    ("/usr/bin/ssh", "openssh-client"),
    ("/usr/share/doc/libnss-wrapper/copyright", "libnss-wrapper"),
];

/// Runs the tests that the nextest arguments select, with the nextest profile of the tier.
pub(crate) fn run(nextest: &Nextest, profile: &str, arguments: &[&str]) -> Result<(), Failure> {
    let mut summary = Summary::default();
    let outcome = nextest.run(profile, &[&["--no-tests", "fail"], arguments].concat(), &mut summary);
    println!("{summary}\n{}", summary.counts());

    outcome.and_then(|()| check_some_passed(&summary))
}

/// Runs tests on real clusters of some Kubernetes versions: those of the filterset whose names contain one of `names`.
pub(crate) fn run_on_clusters(
    profile: &str,
    versions: &[&str],
    filter: &str,
    names: &[String],
) -> Result<(), Failure> {
    if let Some(option) = names.iter().find(|name| name.starts_with('-')) {
        let usage = format!("usage: cargo xtask {profile} [PART OF A TEST'S NAME]...");
        return Err(Failure::new(format!("unexpected argument {option:?}"), usage));
    }

    // A test could not ask for confirmation, and a download would count as part of the step that it measures.
    packages::ensure(PACKAGES)?;
    for version in versions {
        release::prepare(version)?;
    }

    let nextest = Nextest::find_or_install()?.with_env("SEAWORTHY_TEST_REAL_CLUSTERS", "true");
    let mut arguments = vec!["--test", "it", "-E", filter];
    arguments.extend(names.iter().map(String::as_str));
    run(&nextest, profile, &arguments)
}

/// To nextest, a test that skips itself has passed.
pub(crate) fn check_some_passed(summary: &Summary) -> Result<(), Failure> {
    if summary.passed() == 0 {
        return Err(Failure::new("all tests were skipped", "provide what the reasons above ask for"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tier_without_a_passed_test_fails() {
        assert!(check_some_passed(&Summary::default()).is_err());
    }
}
