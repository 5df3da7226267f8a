//! Map keys: shared strings that are compared by pointer and by a [`Digest`] first.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::sync::{Arc, LazyLock};

/// Field names that occur in nearly every object. These keys, and their managed-fields forms (`f:name`), are
/// interned for the whole process.
const COMMON: &str = "
    apiVersion kind metadata spec status name namespace uid resourceVersion generation creationTimestamp
    deletionTimestamp deletionGracePeriodSeconds labels annotations ownerReferences finalizers generateName
    managedFields controller blockOwnerDeletion replicas selector matchLabels matchExpressions template
    containers initContainers image imagePullPolicy ports containerPort protocol resources limits requests
    cpu memory storage env value valueFrom volumeMounts mountPath volumes readinessProbe livenessProbe
    startupProbe terminationMessagePath terminationMessagePolicy restartPolicy terminationGracePeriodSeconds
    dnsPolicy securityContext schedulerName nodeName nodeSelector tolerations effect key operator values
    tolerationSeconds serviceAccountName serviceAccount priority priorityClassName preemptionPolicy
    enableServiceLinks hostname subdomain affinity topologySpreadConstraints phase conditions type reason
    message lastTransitionTime lastProbeTime lastUpdateTime lastHeartbeatTime observedGeneration
    containerStatuses initContainerStatuses ready started restartCount state lastState running waiting
    terminated startedAt finishedAt exitCode imageID containerID hostIP hostIPs podIP podIPs ip qosClass
    startTime readyReplicas availableReplicas updatedReplicas unavailableReplicas fullyLabeledReplicas
    terminatingReplicas currentReplicas holderIdentity acquireTime renewTime leaseDurationSeconds
    leaseTransitions fieldsV1 fieldsType manager operation time subresource command args workingDir
    configMap secret projected sources items path mode defaultMode serviceAccountToken expirationSeconds
    downwardAPI fieldRef fieldPath emptyDir hostPath persistentVolumeClaim claimName readOnly httpGet
    tcpSocket exec port scheme timeoutSeconds periodSeconds successThreshold failureThreshold
    initialDelaySeconds secretName data targetPort clusterIP clusterIPs addresses endpoints serving
    terminating targetRef capacity allocatable nodeInfo images accessModes volumeName storageClassName
    volumeMode strategy rollingUpdate maxSurge maxUnavailable revisionHistoryLimit progressDeadlineSeconds
    involvedObject source component firstTimestamp lastTimestamp eventTime count reportingComponent
    reportingInstance regarding note app pod-template-hash .
";

/// A map key in a [`crate::Value`].
///
/// Cloning increments a reference count. Keys are compared and ordered by their text, never by address, so no
/// result depends on the order in which they were created.
#[derive(Clone)]
pub struct Key {
    digest: Digest,
    text: Arc<str>,
}

/// The first and the last eight bytes of a key, which decide most comparisons. The compiler computes the digest of a
/// constant key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Digest {
    /// Sorts like the text.
    first: u64,
    /// Zero for a key of fewer than eight bytes.
    last: u64,
}

impl Digest {
    #[inline]
    pub(crate) fn of(text: &str) -> Self {
        let bytes = text.as_bytes();
        match (bytes.first_chunk(), bytes.last_chunk()) {
            (Some(first), Some(last)) => {
                Self { first: u64::from_be_bytes(*first), last: u64::from_le_bytes(*last) }
            }
            _ => Self { first: padded(bytes), last: 0 },
        }
    }

    /// Returns a hash with evenly distributed high bits.
    #[inline]
    pub(crate) fn hash(self) -> u64 {
        (self.first.swap_bytes() ^ self.last.rotate_left(29)).wrapping_mul(MIX)
    }
}

/// An odd multiplier with well-mixed bits, derived from the golden ratio.
pub(crate) const MIX: u64 = 0x9e37_79b9_7f4a_7c15;

/// Returns fewer than eight bytes as a big-endian number, padded with zeros on the right.
#[inline]
fn padded(bytes: &[u8]) -> u64 {
    // The two halves overlap.
    if let (Some(first), Some(last)) = (bytes.first_chunk(), bytes.last_chunk()) {
        let first = u64::from(u32::from_be_bytes(*first));
        let last = u64::from(u32::from_be_bytes(*last));
        return first << 32 | last << (64 - 8 * bytes.len());
    }
    let byte = |at: usize| bytes.get(at).map_or(0, |byte| u64::from(*byte) << (56 - 8 * at));
    byte(0) | byte(1) | byte(2)
}

/// Compares like [`str::cmp`], mostly without a function call.
#[inline]
pub(crate) fn compare_texts(one: &str, other: &str) -> Ordering {
    let by_start = Digest::of(one).first.cmp(&Digest::of(other).first);
    match by_start {
        Ordering::Equal if one.len().max(other.len()) <= 8 => one.len().cmp(&other.len()),
        Ordering::Equal => one.cmp(other),
        decided => decided,
    }
}

/// A power of two, several times the number of constant strings in a pod.
const RECENT_SLOTS: usize = 512;
/// Longer strings rarely repeat.
const RECENT_BYTES_MAX: usize = 28;

thread_local! {
    /// A miss only costs a duplicate allocation, which is not observable.
    static RECENT: RefCell<[Option<Key>; RECENT_SLOTS]> = const { RefCell::new([const { None }; RECENT_SLOTS]) };
}

/// Returns a string that shares its memory with an equal, recent one. Values such as `True` and the current time then
/// stay in the CPU's cache.
pub(crate) fn shared_text(text: &str) -> Arc<str> {
    if text.len() > RECENT_BYTES_MAX {
        return text.into();
    }
    let digest = Digest::of(text);
    RECENT.with_borrow_mut(|recent| {
        match &mut recent[(digest.hash() >> (64 - RECENT_SLOTS.ilog2())) as usize] {
            Some(known) if known.is(digest, text) => known.text.clone(),
            slot => slot.insert(Key { digest, text: text.into() }).text.clone(),
        }
    })
}

/// A hash table of the common keys. It uses open addressing, so a miss is about as cheap as a hit.
struct Common {
    slots: Vec<Option<Key>>,
}

static COMMON_KEYS: LazyLock<Common> = LazyLock::new(|| {
    let mut common = Common { slots: vec![None; Common::SLOTS] };
    for name in COMMON.split_whitespace() {
        common.add(name);
        common.add(&format!("f:{name}"));
    }
    common
});

impl Common {
    /// A power of two, more than twice the number of keys.
    const SLOTS: usize = 2048;

    fn slot(digest: Digest) -> usize {
        (digest.hash() >> (64 - Self::SLOTS.ilog2())) as usize
    }

    fn add(&mut self, text: &str) {
        let key = Key { digest: Digest::of(text), text: text.into() };
        let mut slot = Self::slot(key.digest);
        while self.slots[slot].is_some() {
            slot = (slot + 1) % Self::SLOTS;
        }
        self.slots[slot] = Some(key);
    }

    fn get(&self, digest: Digest, text: &str) -> Option<Key> {
        let mut slot = Self::slot(digest);
        loop {
            let key = self.slots[slot].as_ref()?;
            if key.is(digest, text) {
                return Some(key.clone());
            }
            slot = (slot + 1) % Self::SLOTS;
        }
    }
}

impl Key {
    /// Creates a key; common Kubernetes field names share one allocation for the whole process.
    pub fn new(text: &str) -> Self {
        let digest = Digest::of(text);
        COMMON_KEYS.get(digest, text).unwrap_or_else(|| Self { digest, text: text.into() })
    }

    /// Returns whether both keys are the same allocation.
    #[inline]
    fn is_identical(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.text, &other.text)
    }

    #[inline]
    pub(crate) fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns whether the key equals `text`, whose digest is precomputed.
    #[inline]
    pub(crate) fn is(&self, digest: Digest, text: &str) -> bool {
        let own = self.text.as_bytes();
        let other = text.as_bytes();
        // The digest covers a key of up to 16 bytes.
        self.digest == digest
            && own.len() == other.len()
            && match own.len() {
                ..=16 => true,
                17..=24 => own[8..16] == other[8..16],
                _ => own == other,
            }
    }

    /// Compares the key with `text`, whose digest is precomputed.
    #[inline]
    pub(crate) fn compare(&self, digest: Digest, text: &str) -> Ordering {
        let first = self.digest.first.cmp(&digest.first);
        first.then_with(|| if self.is(digest, text) { Ordering::Equal } else { self.as_str().cmp(text) })
    }

    #[inline]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl From<&str> for Key {
    fn from(text: &str) -> Self {
        Self::new(text)
    }
}

impl PartialEq for Key {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.is_identical(other) || self.is(other.digest, other.as_str())
    }
}

impl Eq for Key {}

impl PartialOrd for Key {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.compare(other.digest, other.as_str())
    }
}

/// Keys compare and hash like their text.
impl std::borrow::Borrow<str> for Key {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl std::hash::Hash for Key {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_with_common_prefixes_keep_order_and_content() {
        let times = ["2026-03-01T12:00:00Z", "2026-03-02T12:00:00Z"];
        let texts = ["", "\0", "a", "a\0", "apps", "abcdefgh", "abcdefgh\0", "abcdefgi", times[0], times[1]];
        for one in texts {
            for other in texts {
                assert_eq!(compare_texts(one, other), one.cmp(other), "{one:?} and {other:?}");
                assert_eq!((&*shared_text(one), &*shared_text(other)), (one, other));
            }
        }
    }
}
