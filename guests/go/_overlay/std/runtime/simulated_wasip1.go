package runtime

// SimulatedTimers stores when each running timer is due, on the monotonic clock, and returns how many it stored.
// A guest has one thread, so no lock is needed.
func SimulatedTimers(into []int64) int {
	count := 0
	for _, pp := range allp {
		for _, entry := range pp.timers.heap {
			if entry.timer.state&timerZombie == 0 && count < len(into) {
				into[count] = entry.timer.when
				count++
			}
		}
	}
	return count
}
