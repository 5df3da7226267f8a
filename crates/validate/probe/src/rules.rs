//! The rules for all findings of probes.

use report::{Code, Rule};

/// All rules, starting with those of the connection phases.
pub static RULES: &[Rule] = &[
    Rule::new(Code::SERVER_NAME_UNKNOWN).matters("whoever needs it does not even find it", &["is the name spelt right and known where you ask? --from NAMESPACE asks from inside the cluster"]),
    Rule::new(Code::SERVER_UNREACHABLE).matters("whoever needs it gets errors or waits", &["refused means that nothing listens there; no answer at all, that a firewall or a NetworkPolicy drops packets"]),
    Rule::new(Code::SERVER_SILENT).matters("probes that only connect call it healthy, while its clients hang", &["look at the server itself: it is overloaded, stopped or stuck, or speaks another protocol"]),
    Rule::new(Code::SERVER_TLS).matters("clients that insist on encryption cannot use it", &["does the port speak TLS, and with the versions that clients speak?"]),
    Rule::new(Code::SERVER_CERTIFICATE).matters("clients that look at certificates refuse it", &["renew the certificate for the names by which clients call it, or give the authority by --ca"]),
    Rule::new(Code::SERVER_CERTIFICATE_EXPIRES).matters("when it does, clients that look at certificates refuse the server", &["renew it; if something renews it by itself, find out why that did not happen"]),
    Rule::new(Code::SERVER_LOGIN).matters("applications with the same name and password are refused, too", &["compare the password with that of the server, and look whether one of them was rotated"]),
    Rule::new(Code::SERVER_ANSWER).matters("it is reachable, and does not do its work", &["the server's own log says more"]),
    Rule::new(Code::SERVER_NOT_READY).matters("clients are refused until it is done", &["wait; if it lasts, the server's own log says what it does"]),
    Rule::new(Code::SERVER_ADDRESS_DEAD).matters("clients that choose those wait or fail, now and then", &["take the address out of the name's records, or bring back what stands there"]),
    Rule::new(Code::SERVER_CONNECTIONS).matters("the next pods that start cannot connect, while the old ones look healthy", &["find who holds them, lower the sizes of pools, or raise the limit"]),
    Rule::new(Code::SERVER_READ_ONLY).matters("reads work, and every write fails", &["the name leads to a replica: after a failover it must follow the new primary"]),
    Rule::new(Code::SERVER_REPLICATION).matters("reads are old, and a failover loses what was not copied", &["look at the replica's log, and at the network between both"]),
    Rule::new(Code::SERVER_LOG_RETAINED).matters("the log grows until the disk is full, and then it stops", &["bring the consumer back, or drop its replication slot"]),
    Rule::new(Code::SERVER_AGE).matters("when they do, the database takes no more writes", &["let VACUUM run through: long transactions, old slots and prepared transactions keep it from that"]),
    Rule::new(Code::SERVER_MEMORY).matters("it refuses writes, or drops what it should keep", &["raise the limit, let keys expire, or choose a policy that drops what is old"]),
    Rule::new(Code::SERVER_DISK).matters("writers wait or fail, while it still accepts connections", &["free or enlarge its disk"]),
    Rule::new(Code::SERVER_PARTITIONS).matters("what lies there cannot be read or written, or is lost with the next broker", &["bring the missing brokers back, and look at their disks"]),
    Rule::new(Code::SERVER_MEMBERS).matters("one more failure, and it stops", &["bring the missing members back"]),
    Rule::new(Code::SERVER_CLOCK).matters("signed requests are refused, and tokens and certificates with them", &["see that both machines keep their time by NTP"]),
    Rule::new(Code::SERVER_CONTRACT).matters("clients that call what has changed fail", &["restore what was removed or changed, or publish it as a new version"]),
    Rule::new(Code::SERVER_SLOWER).matters("what users feel changed with the release", &["compare profiles of both releases under the same load"]),
    Rule::new(Code::SERVER_WRITES_LOST).matters("a failover has thrown away what users were told is done", &["let commits wait for a replica, or fail over only to one that has everything"]),
    Rule::new(Code::SERVER_WRITES_PAUSED).matters("users wait, or get errors, until somebody takes over", &["look at how long the failover took to begin, and at what clients do with connections that are gone"]),
    Rule::new(Code::DEVICE_UNUSABLE).matters("pods that are given it fail, though the node counts it as free", &["nvidia-smi -q says what the driver knows; the node needs a new driver, a reset or a new device"]),
    Rule::new(Code::DEVICE_SLOW).matters("jobs over several devices wait for the slowest", &["look at its temperature, its power limit and at what else runs there"]),
    Rule::new(Code::DEVICE_WRONG).matters("nothing fails, and every result is in doubt", &["take it out of service, and have it replaced"]),
];

pub(crate) fn find(code: Code) -> &'static Rule {
    RULES.iter().find(|rule| rule.code == code).expect("only codes of rules are found")
}
