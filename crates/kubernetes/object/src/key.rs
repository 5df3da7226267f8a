//! Map keys: shared strings that are compared by pointer and by an eight-byte prefix first.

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
    prefix: Prefix,
    text: Arc<str>,
}

/// The first eight bytes of a key as a number that sorts like the text. It decides most comparisons.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Prefix(u64);

impl Prefix {
    #[inline]
    pub(crate) fn of(text: &str) -> Self {
        let bytes = text.as_bytes();
        Self(match bytes.first_chunk::<8>() {
            Some(chunk) => u64::from_be_bytes(*chunk),
            None => bytes.iter().rev().fold(0, |number, byte| (number >> 8) | (u64::from(*byte) << 56)),
        })
    }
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

    fn slot(prefix: Prefix, text: &str) -> usize {
        let last = text.as_bytes().last_chunk::<8>().map_or(0, |chunk| u64::from_le_bytes(*chunk));
        let mixed = (prefix.0 ^ last.rotate_left(29) ^ text.len() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (mixed >> (64 - Self::SLOTS.ilog2())) as usize
    }

    fn add(&mut self, text: &str) {
        let key = Key::unshared(Prefix::of(text), text);
        let mut slot = Self::slot(key.prefix, text);
        while self.slots[slot].is_some() {
            slot = (slot + 1) % Self::SLOTS;
        }
        self.slots[slot] = Some(key);
    }

    fn get(&self, prefix: Prefix, text: &str) -> Option<Key> {
        let mut slot = Self::slot(prefix, text);
        loop {
            let key = self.slots[slot].as_ref()?;
            if key.prefix == prefix && &*key.text == text {
                return Some(key.clone());
            }
            slot = (slot + 1) % Self::SLOTS;
        }
    }
}

impl Key {
    /// Creates a key; common Kubernetes field names share one allocation for the whole process.
    pub fn new(text: &str) -> Self {
        let prefix = Prefix::of(text);
        COMMON_KEYS.get(prefix, text).unwrap_or_else(|| Self::unshared(prefix, text))
    }

    fn unshared(prefix: Prefix, text: &str) -> Self {
        Self { prefix, text: Arc::from(text) }
    }

    /// Returns whether both keys are the same allocation.
    pub(crate) fn is_identical(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.text, &other.text)
    }

    #[inline]
    pub(crate) fn prefix(&self) -> Prefix {
        self.prefix
    }

    /// Returns a cheap hash: equal for equal keys, and usually different otherwise.
    pub(crate) fn hint(&self) -> u64 {
        self.prefix.0 ^ self.text.len() as u64
    }

    /// Returns whether the key equals `text`, whose prefix is precomputed.
    #[inline]
    pub(crate) fn is(&self, prefix: Prefix, text: &str) -> bool {
        let (own, other) = (self.text.as_bytes(), text.as_bytes());
        self.prefix == prefix
            && own.len() == other.len()
            // Up to sixteen bytes, the first eight and the last eight cover the whole key.
            && (own.len() <= 8
                || own.last_chunk::<8>() == other.last_chunk::<8>() && (own.len() <= 16 || own == other))
    }

    /// Compares the key with `text`, whose prefix is precomputed.
    pub(crate) fn compare(&self, prefix: Prefix, text: &str) -> Ordering {
        // "a" and "a\0" have equal prefixes, so the texts are compared unless both are short and equally
        // long.
        self.prefix.cmp(&prefix).then_with(|| {
            let is_decided = self.text.len() == text.len() && text.len() <= size_of::<Prefix>();
            if is_decided { Ordering::Equal } else { self.as_str().cmp(text) }
        })
    }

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
    fn eq(&self, other: &Self) -> bool {
        self.is_identical(other) || (self.prefix == other.prefix && self.text == other.text)
    }
}

impl Eq for Key {}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        if self.is_identical(other) { Ordering::Equal } else { self.compare(other.prefix, other.as_str()) }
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
