//! Why the files of a PVC cannot be copied, or were not.

use kubeclient::RequestError;
use std::io;
use std::time::Duration;

/// Why copying is refused before anything is created.
#[derive(Debug, thiserror::Error)]
pub enum SelectionError {
    #[error(
        "the entry for {0} in the --data file has no `dump` and `load`, so its files are copied; name their cluster with --data-from CONTEXT"
    )]
    NoSource(String),
    #[error("--data-from has nothing to copy, because {0}")]
    NothingSelected(&'static str),
    #[error("no PVC of the archive matches {0} in the --data file")]
    NoMatch(String),
    #[error("context {0} is not the cluster that the archive was taken from; name that one with --data-from")]
    OtherSource(String),
    #[error("copying the files of PVCs needs Kubernetes 1.30 or later in the target cluster, which runs {0}")]
    OldTarget(String),
    #[error("PVC {0} no longer exists in the source cluster; take a new archive")]
    GoneFromSource(String),
    #[error("PVC {0} is a block device, which has no files; list only the other PVCs in a --data file")]
    Block(String),
    #[error(
        "PVC {claim} is ReadWriteOncePod, and {user} has mounted it in the source cluster; stop that pod, or use `dump` and `load` in a --data file"
    )]
    Exclusive { claim: String, user: String },
    #[error(
        "{user} already uses PVC {claim} in the target cluster, and would see the files before they are complete and masked; delete both first"
    )]
    InUse { claim: String, user: String },
    #[error(
        "PVC {0} was already copied to the target cluster without masking; pass --refresh to copy and mask it again"
    )]
    CopiedUnmasked(String),
    #[error(
        "PVC {0} was already copied with another `mask`, `image`, `patterns` or `accept`; pass --refresh to copy and mask it again"
    )]
    MaskChanged(String),
    #[error(
        "--refresh would replace the masked files of PVC {0} with unmasked ones; give its `mask` with --data, or delete the PVC in the target cluster"
    )]
    MaskRemoved(String),
    #[error(
        "cannot refresh PVC {claim}, because {user} uses it in the target cluster and {reason}; delete that workload first"
    )]
    NotRefreshable { claim: String, user: String, reason: &'static str },
    #[error("--refresh has no data to copy again; add --data-from or --data")]
    NothingToRefresh,
    #[error(
        "an earlier run did not finish masking PVC {0}, so no workload may start; repeat it with --data-from and its `mask`, or delete the PVC in the target cluster"
    )]
    UnfinishedMask(String),
    #[error(
        "an earlier run did not finish copying PVC {0}, so no workload may start; repeat it with --data-from, or delete the PVC in the target cluster"
    )]
    UnfinishedCopy(String),
    #[error("cannot read {what} in context {context}: {source}")]
    Unreadable { what: String, context: String, source: Box<RequestError> },
}

/// Why a step for one PVC failed.
#[derive(Debug, thiserror::Error)]
pub enum VolumeError {
    #[error("cannot {action} in context {context}: {source}")]
    Request { action: String, context: String, source: Box<RequestError> },
    #[error("the temporary pod {pod} in context {context} did not start: {reason}")]
    NotStarted { pod: String, context: String, reason: String },
    #[error("{pod} in context {context} is still terminating")]
    NotDeleted { pod: String, context: String },
    #[error("its volume in the target cluster already has files, which are never overwritten")]
    NotEmpty,
    #[error("{0} still uses it in the target cluster; run the command again when that pod has terminated")]
    StillInUse(String),
    #[error("its files need {needed} bytes, but its volume in the target cluster has only {available}")]
    TooSmall { needed: u64, available: u64 },
    #[error("cannot read its files in the source cluster: {0}")]
    Read(#[source] Box<RequestError>),
    #[error("cannot write its files in the target cluster: {0}")]
    Write(#[source] Box<RequestError>),
    #[error("cannot read its files back from the target cluster: {0}")]
    ReadBack(#[source] Box<RequestError>),
    #[error("the transfer failed: {0}")]
    Stream(#[from] io::Error),
    #[error("the checksums differ: {0:?} in the target cluster is not what was read from the source")]
    Checksum(String),
    #[error("your `mask` command exited with code {code}{}{output}", if output.is_empty() { "" } else { ": " })]
    MaskFailed { code: i64, output: String },
    #[error("the pod of your `mask` command was stopped: {0}")]
    MaskLost(String),
    #[error("{step} timed out after {} s; raise `timeout` in the --data file", timeout.as_secs_f64())]
    TimedOut { step: &'static str, timeout: Duration },
}
