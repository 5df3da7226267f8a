//! Keeps the IP addresses of a copy's pods distinct.
//!
//! A `hostNetwork` pod gets its own too, because the simulated network allows one pod per address.
//!
//! A kubelet derives addresses from its node's index and a counter. In a copy, a pod of the input or of an earlier run may
//! already have such an address.

use crate::edition::Correction;
use crate::hashed::Set;
use crate::world::World;
use std::net::Ipv4Addr;

/// The range 100.64.0.0/10 (RFC 6598), from which a pod gets its address if the usual one is taken.
const FIRST_SPARE: Ipv4Addr = Ipv4Addr::new(100, 64, 0, 0);
const SPARE_COUNT: u32 = 1 << 22;

/// The addresses that pods have or had.
pub(crate) struct PodAddresses {
    taken: Set<Ipv4Addr>,
    spares_used: u32,
}

/// Returns the preferred address, or a spare one if a pod of the copy has had it.
pub(super) fn distinct(world: &World, preferred: String) -> String {
    let Some(address) = world.stand_ins().and_then(|_| preferred.parse().ok()) else { return preferred };

    let mut addresses = world.pod_addresses.borrow_mut();
    let addresses = addresses.get_or_insert_with(|| {
        let state = world.snapshot();
        let taken = state.list("pods", None).filter_map(|pod| pod["status"]["podIP"].str().parse().ok());
        PodAddresses { taken: taken.collect(), spares_used: 0 }
    });
    if addresses.taken.insert(address) || !world.edition.applies(Correction::PodAddresses) {
        return preferred;
    }

    // The input has fewer pods than the range has addresses, so this ends.
    loop {
        addresses.spares_used = (addresses.spares_used + 1) % SPARE_COUNT;
        let spare = Ipv4Addr::from_bits(FIRST_SPARE.to_bits() + addresses.spares_used);
        if !addresses.taken.contains(&spare) {
            return spare.to_string();
        }
    }
}
