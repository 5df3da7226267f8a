//! The order of the test: load the copy, settle, swap in each newer version, and swap back.

use crate::api::{Api, Listing};
use crate::binaries::{Binaries, InstalledVersion};
use crate::compare::{self, Direction, Swap};
use crate::controllers::{create_canary_namespace, settle};
use crate::dry_run::{DryRuns, dry_runs, store_again};
use crate::error::{ControlPlaneError, Result};
use crate::flags::{Component, Flags, RefusedFlag};
use crate::load::{Loader, wait_for_crds};
use crate::processes::{Admission, ApiServer, Sandbox};
use report::Chapter;
use view::View;

/// The maximum number of objects in the input, without Events.
pub const OBJECTS_MAX: usize = 200_000;

/// The settled state under one version.
#[derive(Clone)]
struct State<'a> {
    installed: &'a InstalledVersion,
    api_server_flags: Flags,
    controller_flags: Flags,
    listing: Listing,
    dry_runs: DryRuns,
}

struct Rehearsal<'a> {
    sandbox: Sandbox,
    progress: &'a dyn Fn(&str),
}

/// Upgrades and rolls back a copy of a cluster. `progress` receives a description of each step.
///
/// An error means that the old version could not be started with the copy. Later failures are in the chapters. Dropping the
/// future stops all processes.
pub async fn rehearse(view: &View, binaries: &Binaries, progress: &dyn Fn(&str)) -> Result<Vec<Chapter>> {
    let objects = view.snapshot().iter().filter(|(resource, _)| &*resource.resource != "events").count();
    if objects > OBJECTS_MAX {
        return Err(ControlPlaneError::TooManyObjects(objects));
    }
    let rehearsal = Rehearsal { sandbox: Sandbox::start(&binaries.etcd).await?, progress };
    let mut refused = Vec::new();
    let (mut loader, loaded, baseline) = rehearsal.load(view, &binaries.versions[0], &mut refused).await?;

    // The state under each version before its upgrade, with which the rollback to that version is compared.
    let mut earlier = Vec::new();
    let mut current = Some(baseline.clone());
    let mut chapters = Vec::new();
    for installed in &binaries.versions[1..] {
        let Some(before) = current.take() else { break };
        let next = State { installed, ..before.clone() };
        let chapter;
        (chapter, current) = rehearsal.swap(Direction::Upgrade, &before, next, &mut loader).await;
        chapters.push(chapter);
        earlier.push(before);
    }
    for next in earlier.into_iter().rev() {
        let Some(before) = current.take() else {
            chapters.push(compare::skipped_rollback(next.installed.version));
            break;
        };
        let chapter;
        (chapter, current) = rehearsal.swap(Direction::Rollback, &before, next, &mut loader).await;
        chapters.push(chapter);
    }
    let baseline = compare::Baseline {
        version: baseline.installed.version,
        loaded: &loaded,
        settled: &baseline.listing,
        dry_runs: &baseline.dry_runs,
        refused_flags: &refused,
    };
    chapters.insert(0, baseline.chapter(view, loader));
    Ok(chapters)
}

impl<'a> Rehearsal<'a> {
    /// Returns the objects as they were loaded, and the state after the old controllers have settled.
    async fn load(
        &self,
        view: &'a View,
        installed: &'a InstalledVersion,
        refused: &mut Vec<RefusedFlag>,
    ) -> Result<(Loader<'a>, Listing, State<'a>)> {
        let mut state = State {
            installed,
            api_server_flags: Flags::of(view, Component::ApiServer),
            controller_flags: Flags::of(view, Component::ControllerManager),
            listing: Listing::default(),
            dry_runs: DryRuns::new(),
        };
        let mut server = self.start_api_server(&mut state, Admission::ForLoading, refused).await?;
        (self.progress)("loading the copy");
        create_canary_namespace(&server.api).await?;
        let loader = Loader::load(view, &mut server.api).await?;
        drop(server);

        let server = self.start_api_server(&mut state, Admission::Normal, refused).await?;
        let loaded = server.api.list_all(&loader.versions).await?;
        self.run_controllers(&server.api, &mut state, refused).await?;
        state.listing = server.api.list_all(&loader.versions).await?;
        (self.progress)(&format!("dry runs on Kubernetes {}", installed.version));
        state.dry_runs = dry_runs(&server.api, &state.listing).await?;
        Ok((loader, loaded, state))
    }

    /// Replaces the binaries of `before` by those of `next`, whose listing and dry runs are the expected ones. Returns the new
    /// state, unless the swap failed.
    async fn swap(
        &self,
        direction: Direction,
        before: &State<'a>,
        mut next: State<'a>,
        loader: &mut Loader<'a>,
    ) -> (Chapter, Option<State<'a>>) {
        let mut swap = Swap::new(direction, before.installed.version, next.installed.version);
        let mut refused = Vec::new();
        let result = match self.start_api_server(&mut next, Admission::Normal, &mut refused).await {
            Ok(mut server) => {
                let observed =
                    self.observe(&server.api, &mut swap, before, &mut next, loader, &mut refused).await;
                // A crash of the API server explains a failed request.
                server.process.check().and(observed)
            }
            Err(error) => Err(error),
        };
        let next = result.is_ok().then_some(next);
        (swap.finish(&refused, result.err()), next)
    }

    async fn observe(
        &self,
        api: &Api,
        swap: &mut Swap,
        before: &State<'a>,
        next: &mut State<'a>,
        loader: &mut Loader<'a>,
        refused: &mut Vec<RefusedFlag>,
    ) -> Result<()> {
        let version = next.installed.version;
        (self.progress)(&format!("dry runs on Kubernetes {version}"));
        let swapped = api.list_all(&before.listing.versions).await?;
        let responses = dry_runs(api, &swapped).await?;
        swap.compare_served_objects(&before.listing, &swapped, &loader.loaded);
        swap.compare_dry_runs(&next.dry_runs, &responses, &swapped);
        if swap.direction == Direction::Upgrade {
            swap.compare_defaults((&before.listing, &before.dry_runs), (&swapped, &responses));
            swap.compare_rbac(&before.listing, &swapped);
        }

        let ran = self.run_controllers(api, next, refused).await;
        // What the controllers wrote before a crash or a timeout still counts.
        let mut settled = api.list_all(&swapped.versions).await?;
        swap.compare_workloads(&swapped, &settled);
        ran?;
        match swap.direction {
            Direction::Upgrade => {
                (self.progress)(&format!("storing every object with Kubernetes {version}"));
                store_again(api, &settled).await?;
                let count = loader.load_unserved(api).await?;
                if count > 0 {
                    swap.note_late_objects(count);
                }
                // Admission plugins may have changed objects, which the next version must not be blamed for.
                settled = api.list_all(&swapped.versions).await?;
            }
            Direction::Rollback => swap.compare_with_original(&next.listing, &before.listing, &settled),
        }
        (next.listing, next.dry_runs) = (settled, responses);
        Ok(())
    }

    async fn start_api_server(
        &self,
        state: &mut State<'a>,
        admission: Admission,
        refused: &mut Vec<RefusedFlag>,
    ) -> Result<ApiServer> {
        let installed = state.installed;
        (self.progress)(&format!("starting kube-apiserver {}", installed.version));
        refused.extend(state.api_server_flags.remove_unknown(installed)?);
        let start = async |flags: &Flags| {
            self.sandbox.start_api_server(installed.path(Component::ApiServer), flags, admission).await
        };
        let mut server = state.api_server_flags.start_without_refused(refused, start).await?;
        wait_for_crds(&mut server.api).await?;
        Ok(server)
    }

    async fn run_controllers(
        &self,
        api: &Api,
        state: &mut State<'a>,
        refused: &mut Vec<RefusedFlag>,
    ) -> Result<()> {
        let installed = state.installed;
        (self.progress)(&format!("running the controllers of Kubernetes {}", installed.version));
        refused.extend(state.controller_flags.remove_unknown(installed)?);
        let run = async |flags: &Flags| {
            settle(api, installed.version, || self.sandbox.start_controllers(installed, flags)).await
        };
        state.controller_flags.start_without_refused(refused, run).await
    }
}
