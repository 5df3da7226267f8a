//! Parallel processing of many objects.

/// The number of objects that justifies another thread.
const OBJECTS_PER_THREAD_MIN: usize = 1_000;

/// Runs `work` on chunks of a list in parallel, and returns the results in order.
pub(crate) fn map_chunks<T: Send, R: Send>(list: &mut [T], work: impl Fn(&mut [T]) -> R + Sync) -> Vec<R> {
    let cores =
        std::thread::available_parallelism().map_or(1, usize::from).min(list.len() / OBJECTS_PER_THREAD_MIN);
    if cores < 2 {
        return vec![work(list)];
    }
    std::thread::scope(|scope| {
        let parts = list.chunks_mut(list.len().div_ceil(cores));
        let work = &work;
        let workers: Vec<_> = parts.map(|part| scope.spawn(move || work(part))).collect();
        let done = workers.into_iter().map(|worker| worker.join());
        done.map(|done| done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_chunk_is_processed_once_and_in_order() {
        for count in [0, 10, 10_001] {
            let mut list: Vec<usize> = (0..count).collect();
            let seen = map_chunks(&mut list, |part| {
                for number in part.iter_mut() {
                    *number += 1;
                }
                part.to_vec()
            });
            assert_eq!(seen.concat(), (1..=count).collect::<Vec<_>>());
        }
    }
}
