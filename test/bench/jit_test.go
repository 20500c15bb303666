//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of the times in /proc.
const clockTick = 10 * time.Millisecond

// threadTimes holds CPU times by thread, because the JVM adds and removes compiler threads.
type threadTimes map[string]time.Duration

// jitTimes returns the CPU times of a JVM's compiler threads. Other programs have none.
func jitTimes(pid int) threadTimes {
	const userField, systemField = 11, 12 // counted from the field after the name
	times := threadTimes{}
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, thread := range threads {
		stat, _ := os.ReadFile(thread) // the thread may have exited
		if _, rest, ok := strings.Cut(string(stat), " CompilerThre) "); ok {
			fields := strings.Fields(rest)
			user, _ := strconv.Atoi(fields[userField])
			system, _ := strconv.Atoi(fields[systemField])
			times[thread] = time.Duration(user+system) * clockTick
		}
	}
	return times
}

func (t threadTimes) since(before threadTimes) (sum time.Duration) {
	for thread, used := range t {
		sum += used - before[thread]
	}
	return sum
}
