//! The options of `--control-plane real`.

use clap::{Args, ValueEnum};
use pipeline::failure::Failure;
use std::path::{Path, PathBuf};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ControlPlane {
    /// Only simulate the upgrade
    Model,
    /// Also run etcd, kube-apiserver and kube-controller-manager of each version on this machine
    Real,
}

#[derive(Args, Debug)]
pub(super) struct RealControlPlaneArgs {
    /// Choose whether the upgrade and the rollback are also tested on real Kubernetes binaries. With `real`, --controllers
    /// defaults to `model`
    #[arg(
        long,
        value_name = "KIND",
        default_value = "model",
        requires_if("real", "binaries"),
        help_heading = "Real control plane"
    )]
    control_plane: ControlPlane,

    /// Directory that has kube-apiserver and kube-controller-manager in DIR/VERSION/ or DIR/VERSION/bin/. etcd may also
    /// be on PATH
    #[arg(
        long,
        value_name = "DIR",
        conflicts_with_all = ["plan_only", "emulate"],
        help_heading = "Real control plane"
    )]
    binaries: Option<PathBuf>,
}

impl ControlPlane {
    /// Returns the directory of binaries, if a real control plane is to run.
    pub(crate) fn binaries(self, directory: Option<&Path>) -> Result<Option<PathBuf>, Failure> {
        if directory.is_some() && self != Self::Real {
            return Err(Failure::usage("--binaries is used only by a real control plane")
                .hint("add --control-plane real"));
        }
        Ok(directory.map(Path::to_owned))
    }
}

impl RealControlPlaneArgs {
    pub(super) fn binaries(&self) -> Result<Option<PathBuf>, Failure> {
        self.control_plane.binaries(self.binaries.as_deref())
    }
}
