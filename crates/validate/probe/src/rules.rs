//! The rules for all findings of probes.

use report::{Finding, ObjectRef, Outcome};

/// One rule: the code of its findings, what they say and what to do.
#[derive(Debug)]
pub struct Rule {
    /// The code, which lasts.
    pub code: &'static str,
    /// How bad it is at the worst.
    pub outcome: Outcome,
    /// What a finding says, in a few words.
    pub meaning: &'static str,
    /// Why it matters.
    pub why: &'static str,
    /// What to do.
    pub remedy: &'static str,
}

impl Rule {
    /// Makes a finding of what was seen on an object.
    pub fn finding(&self, outcome: Outcome, object: ObjectRef, title: impl Into<String>) -> Finding {
        Finding::new(self.code, outcome, object, title).because(self.why).remedy(self.remedy)
    }
}

/// A rule that fails.
pub const fn fails(
    code: &'static str,
    meaning: &'static str,
    why: &'static str,
    remedy: &'static str,
) -> Rule {
    Rule { code, outcome: Outcome::Fail, meaning, why, remedy }
}

/// A rule that never does worse than to warn.
pub const fn warns(
    code: &'static str,
    meaning: &'static str,
    why: &'static str,
    remedy: &'static str,
) -> Rule {
    Rule { code, outcome: Outcome::Warn, meaning, why, remedy }
}

/// All rules, starting with those of the connection phases.
pub static RULES: &[Rule] = &[
    fails(
        "SERVER_NAME_UNKNOWN",
        "its name has no address",
        "whoever needs it does not even find it",
        "is the name spelt right and known where you ask? --from NAMESPACE asks from inside the cluster",
    ),
    fails(
        "SERVER_UNREACHABLE",
        "nothing accepts a connection",
        "whoever needs it gets errors or waits",
        "refused means that nothing listens there; no answer at all, that a firewall or a NetworkPolicy drops packets",
    ),
    fails(
        "SERVER_SILENT",
        "it accepts connections and then says nothing",
        "probes that only connect call it healthy, while its clients hang",
        "look at the server itself: it is overloaded, stopped or stuck, or speaks another protocol",
    ),
    fails(
        "SERVER_TLS",
        "no encrypted connection comes about",
        "clients that insist on encryption cannot use it",
        "does the port speak TLS, and with the versions that clients speak?",
    ),
    fails(
        "SERVER_CERTIFICATE",
        "its certificate does not hold",
        "clients that look at certificates refuse it",
        "renew the certificate for the names by which clients call it, or give the authority by --ca",
    ),
    fails(
        "SERVER_CERTIFICATE_EXPIRES",
        "a certificate of its chain expires soon",
        "when it does, clients that look at certificates refuse the server",
        "renew it; if something renews it by itself, find out why that did not happen",
    ),
    fails(
        "SERVER_LOGIN",
        "it does not let in who asks",
        "applications with the same name and password are refused, too",
        "compare the password with that of the server, and look whether one of them was rotated",
    ),
    fails(
        "SERVER_ANSWER",
        "it answers with an error, or otherwise than it must",
        "it is reachable, and does not do its work",
        "the server's own log says more",
    ),
    fails(
        "SERVER_NOT_READY",
        "it starts, loads or recovers, and serves nobody yet",
        "clients are refused until it is done",
        "wait; if it lasts, the server's own log says what it does",
    ),
    warns(
        "SERVER_ADDRESS_DEAD",
        "some of its addresses do not answer",
        "clients that choose those wait or fail, now and then",
        "take the address out of the name's records, or bring back what stands there",
    ),
    fails(
        "SERVER_CONNECTIONS",
        "few connections are left, or none",
        "the next pods that start cannot connect, while the old ones look healthy",
        "find who holds them, lower the sizes of pools, or raise the limit",
    ),
    fails(
        "SERVER_READ_ONLY",
        "it takes no writes, where a server for writes was asked for",
        "reads work, and every write fails",
        "the name leads to a replica: after a failover it must follow the new primary",
    ),
    fails(
        "SERVER_REPLICATION",
        "a replica is behind, stopped or missing",
        "reads are old, and a failover loses what was not copied",
        "look at the replica's log, and at the network between both",
    ),
    warns(
        "SERVER_LOG_RETAINED",
        "it keeps its log for a consumer that is gone",
        "the log grows until the disk is full, and then it stops",
        "bring the consumer back, or drop its replication slot",
    ),
    fails(
        "SERVER_AGE",
        "transaction numbers run out",
        "when they do, the database takes no more writes",
        "let VACUUM run through: long transactions, old slots and prepared transactions keep it from that",
    ),
    fails(
        "SERVER_MEMORY",
        "its memory is full, or nearly",
        "it refuses writes, or drops what it should keep",
        "raise the limit, let keys expire, or choose a policy that drops what is old",
    ),
    fails(
        "SERVER_DISK",
        "it does not get written what it should keep",
        "writers wait or fail, while it still accepts connections",
        "free or enlarge its disk",
    ),
    fails(
        "SERVER_PARTITIONS",
        "partitions have no leader, or too few copies",
        "what lies there cannot be read or written, or is lost with the next broker",
        "bring the missing brokers back, and look at their disks",
    ),
    fails(
        "SERVER_MEMBERS",
        "members of its cluster are missing, or it has no leader",
        "one more failure, and it stops",
        "bring the missing members back",
    ),
    fails(
        "SERVER_CLOCK",
        "its clock and this one differ",
        "signed requests are refused, and tokens and certificates with them",
        "see that both machines keep their time by NTP",
    ),
    fails(
        "SERVER_CONTRACT",
        "its interface breaks with what clients were written for",
        "clients that call what has changed fail",
        "restore what was removed or changed, or publish it as a new version",
    ),
    fails(
        "SERVER_SLOWER",
        "it answers more slowly than before",
        "what users feel changed with the release",
        "compare profiles of both releases under the same load",
    ),
    fails(
        "SERVER_WRITES_LOST",
        "writes that it took are gone",
        "a failover has thrown away what users were told is done",
        "let commits wait for a replica, or fail over only to one that has everything",
    ),
    fails(
        "SERVER_WRITES_PAUSED",
        "it took no writes for too long",
        "users wait, or get errors, until somebody takes over",
        "look at how long the failover took to begin, and at what clients do with connections that are gone",
    ),
    fails(
        "DEVICE_UNUSABLE",
        "an accelerator cannot be used",
        "pods that are given it fail, though the node counts it as free",
        "nvidia-smi -q says what the driver knows; the node needs a new driver, a reset or a new device",
    ),
    warns(
        "DEVICE_SLOW",
        "an accelerator is slower than its neighbours",
        "jobs over several devices wait for the slowest",
        "look at its temperature, its power limit and at what else runs there",
    ),
    fails(
        "DEVICE_WRONG",
        "an accelerator computes wrong answers",
        "nothing fails, and every result is in doubt",
        "take it out of service, and have it replaced",
    ),
];

pub(crate) fn find(code: &str) -> &'static Rule {
    RULES.iter().find(|rule| rule.code == code).expect("only codes of rules are found")
}
