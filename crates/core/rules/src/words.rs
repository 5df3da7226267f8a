//! The words that operators use in condition types, reasons, phases and field names.

/// Words that say that something does not work.
const FAILURES: &[&str] = &[
    "broken",
    "corrupt",
    "corrupted",
    "crash",
    "crashed",
    "crashing",
    "crashloop",
    "crashloopbackoff",
    "critical",
    "degraded",
    "denied",
    "err",
    "error",
    "errored",
    "errors",
    "fail",
    "failed",
    "failing",
    "failure",
    "failures",
    "fatal",
    "faulted",
    "faulty",
    "forbidden",
    "invalid",
    "misconfigured",
    "notready",
    "rejected",
    "stalled",
    "unauthorized",
    "unavailable",
    "unhealthy",
    "unreachable",
    "unready",
    "unrecoverable",
    "unsuccessful",
];

/// Words that often, but not always, say that something does not work.
const DOUBTS: &[&str] = &[
    "abnormal",
    "aborted",
    "backoff",
    "blocked",
    "cannot",
    "conflict",
    "conflicted",
    "disconnected",
    "exceeded",
    "exception",
    "exhausted",
    "expired",
    "impaired",
    "incompatible",
    "inconsistent",
    "insufficient",
    "missing",
    "problem",
    "refused",
    "stuck",
    "terminal",
    "timedout",
    "timeout",
    "unable",
    "unschedulable",
    "unstable",
    "unsupported",
    "warn",
    "warning",
    "warnings",
];

/// Pairs of words. A pair is looked up before its second word.
const PAIRS: &[(&str, &[&str], Tone)] = &[
    ("back", &["off"], Tone::Doubtful),
    ("deadline", &["exceeded"], Tone::Failed),
    ("limit", &["reached"], Tone::Doubtful),
    ("not", &["accepted", "available", "healthy", "ready", "valid"], Tone::Failed),
    ("not", &["allowed", "connected", "found", "ok", "reachable", "synced"], Tone::Doubtful),
    ("of", &["sync"], Tone::Doubtful),
    ("timed", &["out"], Tone::Doubtful),
];

/// Values that mean a problem only when they stand alone, unlike `ScalingDown`.
const WHOLE_VALUES: &[(&[&str], Tone)] = &[
    (&["dead", "down", "lost", "red"], Tone::Failed),
    (&["amber", "offline", "orange", "yellow"], Tone::Doubtful),
];

/// These cancel the words after them, as in `NoErrors` and `NotFailed`.
const NEGATIONS: &[&str] = &["ignore", "no", "non", "not", "on", "without", "zero"];

/// These cancel the word before them, as in `ErrorResolved` and `FailOver`.
const CANCELLATIONS: &[&str] = &[
    "back",
    "budget",
    "check",
    "cleared",
    "domain",
    "domains",
    "free",
    "ignored",
    "open",
    "over",
    "policy",
    "recovered",
    "resolved",
    "safe",
    "threshold",
];

/// Last words that make True the good status of a condition. The words before them only name its subject.
const GOOD_HEADS: &[&str] = &[
    "absent",
    "available",
    "compatible",
    "healthy",
    "passed",
    "ready",
    "reconciled",
    "succeeded",
    "successful",
    "synced",
    "upgradable",
    "upgradeable",
    "valid",
];

/// Words that make a condition type a sentence, whose last word is not its head: `FailedToBecomeReady`.
const CONNECTIVES: &[&str] =
    &["and", "before", "but", "cannot", "for", "never", "no", "not", "to", "until", "waiting"];

/// States of an object that works.
pub(crate) const WORKING: &[&str] = &[
    "accepted",
    "active",
    "applied",
    "approved",
    "attached",
    "available",
    "bound",
    "configured",
    "connected",
    "created",
    "current",
    "deployed",
    "enabled",
    "established",
    "exists",
    "green",
    "healthy",
    "installed",
    "normal",
    "ok",
    "online",
    "operational",
    "provisioned",
    "ready",
    "reconciled",
    "running",
    "stable",
    "synced",
    "up",
    "valid",
];

/// States of a run that has ended well.
pub(crate) const FINISHED: &[&str] =
    &["complete", "completed", "done", "finished", "passed", "succeeded", "success", "successful"];

/// States and reasons of an object that is being changed.
pub(crate) const CHANGING: &[&str] = &[
    "creating",
    "deploying",
    "initializing",
    "installing",
    "pending",
    "progress",
    "progressing",
    "provisioning",
    "reconciling",
    "restarting",
    "running",
    "scaling",
    "starting",
    "updating",
    "upgrading",
    "waiting",
];

/// States and reasons of an object that was stopped on purpose.
pub(crate) const STOPPED: &[&str] = &[
    "canceled",
    "cancelled",
    "disabled",
    "halted",
    "hibernated",
    "hibernating",
    "hibernation",
    "paused",
    "sleeping",
    "stopped",
    "suspended",
];

/// How bad a text sounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    Neutral,
    Doubtful,
    Failed,
}

/// Splits `CamelCase`, `snake_case` and sentences into words. `TLSError` is `TLS` and `Error`.
pub(crate) fn words(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches(|c: char| !c.is_ascii_alphabetic());
        let bytes = rest.as_bytes();
        let is_boundary = |at: &usize| {
            let starts_word = || {
                bytes[at - 1].is_ascii_lowercase() || bytes.get(at + 1).is_some_and(u8::is_ascii_lowercase)
            };
            !bytes[*at].is_ascii_alphabetic() || bytes[*at].is_ascii_uppercase() && starts_word()
        };
        let (word, after) = rest.split_at((1..bytes.len()).find(is_boundary).unwrap_or(bytes.len()));
        rest = after;
        (!word.is_empty()).then_some(word)
    })
}

/// Returns whether a word is in a table, in any case.
pub(crate) fn is_in(word: &str, table: &[&str]) -> bool {
    table.iter().any(|known| known.eq_ignore_ascii_case(word))
}

pub(crate) fn has_word(text: &str, table: &[&str]) -> bool {
    words(text).any(|word| is_in(word, table))
}

/// Returns whether the last word of a text is in a table and is not negated: `Paused`, but not `NotPaused`.
pub(crate) fn ends_with(text: &str, table: &[&str]) -> bool {
    words(text).last().is_some_and(|word| is_in(word, table)) && !has_word(text, &["no", "not"])
}

/// Returns whether a name is about a whole object: `Ready` or, for a `RedisCluster`, `ClusterReady`, but not
/// `BackupReady`.
pub(crate) fn is_about_whole(name: &str, heads: &[&str], kind: &str) -> bool {
    let is_subject = |word| is_in(word, &["current", "overall"]) || has_word(kind, &[word]);
    let mut rest = words(name).skip_while(|word| !is_in(word, heads) && is_subject(word));

    rest.next().is_some_and(|head| is_in(head, heads)) && rest.next().is_none()
}

/// Returns how bad it is if a condition of this type is True. `ErrorPagesReady` is good, but `FailedReady` is not.
pub(crate) fn condition_tone(name: &str) -> Tone {
    let has_good_head = words(name)
        .zip(words(name).skip(1))
        .last()
        .is_some_and(|(subject, head)| is_in(head, GOOD_HEADS) && tone(subject) == Tone::Neutral);

    if has_good_head && !has_word(name, CONNECTIVES) { Tone::Neutral } else { tone(name) }
}

pub(crate) fn tone(text: &str) -> Tone {
    if let Some((_, tone)) = WHOLE_VALUES.iter().find(|(values, _)| is_in(text, values)) {
        return *tone;
    }
    let mut worst = Tone::Neutral;
    let mut previous = "";
    let mut is_negated = false;
    let mut words = words(text).peekable();
    while let Some(word) = words.next() {
        let pair = PAIRS
            .iter()
            .find(|(first, seconds, _)| first.eq_ignore_ascii_case(previous) && is_in(word, seconds));
        let tone = match pair {
            Some((first, _, tone)) if !is_negated || *first == "not" => *tone,
            _ if is_negated || words.peek().is_some_and(|next| is_in(next, CANCELLATIONS)) => Tone::Neutral,
            _ if is_in(word, FAILURES) => Tone::Failed,
            _ if is_in(word, DOUBTS) => Tone::Doubtful,
            _ => Tone::Neutral,
        };
        // `NotFoundError` and `NoSuchBucketError` are errors.
        is_negated = is_in(word, NEGATIONS) || is_negated && pair.is_none() && !is_in(word, &["such"]);
        worst = worst.max(tone);
        previous = word;
    }
    worst
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_words_are_found_in_any_spelling_unless_negated() {
        let check = |texts: &str, expected| {
            texts.split(',').for_each(|text| assert_eq!(tone(text), expected, "{text}"))
        };
        check(
            "Failed,HEALTH_ERR,TLSError,red,NotReady,NOT_READY,NoSuchKeyError,é failed,NotFoundError",
            Tone::Failed,
        );
        check("yellow,Warning,timed out,OutOfSync,SecretNotFound,QuotaLimitReached", Tone::Doubtful);
        check(
            ",é,NoErrors,NotFailed,NoReconcileErrors,ErrorResolved,Failover,FailOver,ScalingDown,Redis",
            Tone::Neutral,
        );
    }
}
