//! The rules for all findings of probes.

use report::{Code, Rule};

/// All rules, starting with those of the connection phases.
pub static RULES: &[Rule] = &[
    Rule::new(Code::SERVER_NAME_UNKNOWN).matters(
        "clients cannot connect to a server whose name does not resolve",
        &[
            "check the spelling of the host name",
            "for a name in cluster DNS, probe from inside the cluster with --from NAMESPACE",
        ],
    ),
    Rule::new(Code::SERVER_UNREACHABLE).matters(
        "clients of this server get connection errors or timeouts",
        &[
            "if the connection is refused, check that the server is running and listens on this port",
            "if the connection times out, check firewalls and NetworkPolicies",
        ],
    ),
    Rule::new(Code::SERVER_SILENT).matters(
        "clients hang, although TCP health checks still pass",
        &[
            "check whether the server is overloaded or stuck",
            "check that the protocol in the URL matches the port",
        ],
    ),
    Rule::new(Code::SERVER_TLS).matters(
        "clients that require TLS cannot connect",
        &["check that TLS 1.2 or 1.3 is enabled on this port"],
    ),
    Rule::new(Code::SERVER_CERTIFICATE).matters(
        "clients that verify certificates cannot connect",
        &[
            "reissue the certificate for the host names that clients use",
            "if a private CA signed the certificate, pass the CA with --ca FILE",
        ],
    ),
    Rule::new(Code::SERVER_CERTIFICATE_EXPIRES).matters(
        "after the certificate expires, clients that verify it cannot connect",
        &[
            "renew the certificate, and reload the server",
            "if renewal is automatic, find out why it did not run",
        ],
    ),
    Rule::new(Code::SERVER_LOGIN).matters(
        "applications that use the same credentials cannot log in either",
        &["check the user name and password, and whether the password was rotated"],
    ),
    Rule::new(Code::SERVER_ANSWER).matters(
        "the server is reachable, but requests do not get the expected response",
        &["check --query and --expect, then read the server's log"],
    ),
    Rule::new(Code::SERVER_NOT_READY).matters(
        "the server rejects clients until it is ready",
        &["wait and probe again; if the server stays in this state, read its log"],
    ),
    Rule::new(Code::PROBE_ANNOTATION_INVALID).matters(
        "a failure of this Service would go unnoticed",
        &[
            "correct the probe.seaworthy.dev annotations, and check that Seaworthy may read the Secrets that they name",
            "kubectl edit service -n {namespace} {name}",
        ],
    ),
    Rule::new(Code::SERVER_ADDRESS_DEAD).matters(
        "clients that pick the unreachable address fail or wait for a timeout",
        &["restore the server at that address, or remove the address from DNS or the URL"],
    ),
    Rule::new(Code::SERVER_CONNECTIONS).matters(
        "at the connection limit, new pods cannot connect while running pods look healthy",
        &[
            "find the clients that use the most connections, and reduce their pool sizes",
            "or raise the server's connection limit",
        ],
    ),
    Rule::new(Code::SERVER_READ_ONLY).matters(
        "reads succeed, but every write fails",
        &["point the host name at the primary; after a failover it may still point at a replica"],
    ),
    Rule::new(Code::SERVER_REPLICATION).matters(
        "replicas return stale data, and a failover loses writes that were not replicated",
        &["read the replica's log, and check the network between the replica and the primary"],
    ),
    Rule::new(Code::SERVER_LOG_RETAINED).matters(
        "the WAL grows until the disk is full, and then PostgreSQL stops",
        &["restart the consumer of the slot, or drop the slot with pg_drop_replication_slot()"],
    ),
    Rule::new(Code::SERVER_AGE).matters(
        "PostgreSQL stops accepting writes before transaction IDs wrap around",
        &["end long-running and prepared transactions, drop unused replication slots, then run VACUUM"],
    ),
    Rule::new(Code::SERVER_MEMORY).matters(
        "the server rejects writes when it reaches its memory limit",
        &[
            "raise the memory limit, or delete data that is not needed",
            "for a Redis cache, set a maxmemory-policy that evicts keys, such as allkeys-lru",
        ],
    ),
    Rule::new(Code::SERVER_DISK).matters(
        "writes hang or fail, although the server still accepts connections",
        &["free disk space or enlarge the disk, and check the server's log for I/O errors"],
    ),
    Rule::new(Code::SERVER_PARTITIONS).matters(
        "these partitions are unavailable, or will be if another broker fails",
        &["restart the missing brokers, and check their disks"],
    ),
    Rule::new(Code::SERVER_MEMBERS).matters(
        "the service is unavailable, or may be after one more failure",
        &["restart the missing members, and check the network between the members"],
    ),
    Rule::new(Code::SERVER_CLOCK).matters(
        "S3 rejects signed requests when the clocks differ by more than 15 minutes",
        &["synchronize the clocks of the client and the server with NTP"],
    ),
    Rule::new(Code::SERVER_CONTRACT).matters(
        "clients that rely on the documented API can fail",
        &["revert the breaking change, or publish it as a new API version"],
    ),
    Rule::new(Code::SERVER_SLOWER).matters(
        "users get slower responses or more errors than with the baseline",
        &["profile both versions under the same load, and compare the results"],
    ),
    Rule::new(Code::SERVER_WRITES_LOST).matters(
        "applications treat acknowledged writes as saved, so this is silent data loss",
        &["enable synchronous replication, or fail over only to a replica that is fully caught up"],
    ),
    Rule::new(Code::SERVER_WRITES_PAUSED).matters(
        "writes hang or fail until the failover is complete",
        &["check how long the database takes to detect the failure and promote a replica"],
    ),
    Rule::new(Code::DEVICE_UNUSABLE).matters(
        "pods that get this GPU fail, although the node may still list it as allocatable",
        &[
            "run nvidia-smi -q on the node to see the driver's status",
            "reset the GPU, reinstall the driver, or replace the GPU",
        ],
    ),
    Rule::new(Code::DEVICE_SLOW).matters(
        "jobs that use several GPUs wait for the slowest one",
        &["check the temperature, the power limit and other processes with nvidia-smi -q"],
    ),
    Rule::new(Code::DEVICE_WRONG).matters(
        "jobs on this GPU can produce wrong results without any error",
        &["drain the node, and replace the GPU"],
    ),
];

pub(crate) fn find(code: Code) -> &'static Rule {
    RULES.iter().find(|rule| rule.code == code).expect("only codes of rules are found")
}
