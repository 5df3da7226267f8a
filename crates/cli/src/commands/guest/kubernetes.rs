//! `seaworthy guest build` and `guest list` for the components of Kubernetes.

use super::{BuildArgs, build_failure};
use crate::console::Console;
use crate::outcome::CommandOutput;
use clap::ValueEnum;
use controlplane::{Component, KUBERNETES};
use guest::kubernetes::{self, Checkout, CheckoutError};
use guest::{Library, LibraryError};
use pipeline::failure::Failure;
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Only {
    #[value(alias = "kube-controller-manager")]
    ControllerManager,
    #[value(alias = "kube-scheduler")]
    Scheduler,
}

/// The code of Kubernetes that is built.
pub(super) enum Source<'a> {
    Release(&'a str),
    Checkout(Checkout),
}

impl<'a> Source<'a> {
    /// Reads `kubernetes@VERSION`, `kubernetes@DIRECTORY` or the directory of a checkout. Anything else is the user's package.
    pub(super) fn of(package: &'a str) -> Result<Option<Self>, Failure> {
        let named = package.strip_prefix(KUBERNETES);
        if let Some(release) = named.filter(|name| !name.starts_with('.') && !name.contains('/')) {
            return Ok(Some(Self::Release(release)));
        }

        match Checkout::open(Path::new(named.unwrap_or(package))) {
            Ok(checkout) => Ok(Some(Self::Checkout(checkout))),
            Err(CheckoutError::NotKubernetes(_)) if named.is_none() => Ok(None),
            Err(error) => Err(Failure::usage(error.to_string())),
        }
    }
}

pub(super) fn build(
    source: &Source<'_>,
    args: &BuildArgs,
    library: &Library,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    if args.out.is_some() {
        return Err(Failure::usage(
            "--out cannot be used with Kubernetes, because its controllers are always saved in the cache directory",
        ));
    }
    if args.check || args.go.tags.is_some() || args.go.ldflags.is_some() {
        return Err(Failure::usage(
            "--check, --tags and --ldflags apply only to your own programs, not to Kubernetes",
        ));
    }

    let components: &[Component] = match args.only {
        Some(Only::ControllerManager) => &[Component::ControllerManager],
        Some(Only::Scheduler) => &[Component::Scheduler],
        None => &Component::ALL,
    };

    let bar = console.progress(&args.package);
    let progress = |stage: &str| bar.set_message(stage.to_owned());
    let built = match source {
        Source::Release(release) => {
            kubernetes::build(library, release, components, &progress).map(|()| (*release).to_owned())
        }
        Source::Checkout(checkout) => checkout.build(library, components, &progress),
    };
    bar.finish_and_clear();

    let release = built.map_err(|error| match error {
        LibraryError::Build(error) => build_failure(&error),
        LibraryError::Release(_) => Failure::usage(error.to_string()).hint(
            "to build a branch or a pull request, check it out and run: seaworthy guest build DIRECTORY",
        ),
        _ => Failure::usage(error.to_string()),
    })?;

    let component = components[0].name().trim_start_matches("kube-");
    Ok(CommandOutput::Text(format!(
        "Built {KUBERNETES}{release}. To use it, run:\n  seaworthy simulate SCENARIO --component {component}=guest:{KUBERNETES}{release}\n"
    )))
}

/// Lists the versions that are built.
pub(super) fn list(library: &Library, console: &Console) -> String {
    let mut built = BTreeMap::<String, Vec<Component>>::new();
    for component in Component::ALL {
        for release in library.releases(component) {
            built.entry(release).or_default().push(component);
        }
    }

    // The hint names a version, so a script that reads stdout would take that version for built.
    if built.is_empty() {
        let hint = "to build one (several minutes), run: seaworthy guest build kubernetes@1.36.3";
        console.warn("no Kubernetes version is built", hint);
    }

    let line = |(release, components): (String, Vec<Component>)| match components[..] {
        [only] => format!("{KUBERNETES}{release} (only {})\n", only.name()),
        _ => format!("{KUBERNETES}{release}\n"),
    };
    built.into_iter().map(line).collect()
}
