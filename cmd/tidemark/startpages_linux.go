package main

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// unmapStartPages takes the program's code and constants out of the resident set. The start touches a little of almost
// every package, and the kernel maps 64 KiB around each touch. The pages stay in the page cache, and those that the
// broker uses again come back with a minor fault. Errors are ignored, because the pages then merely stay mapped.
func unmapStartPages() {
	smaps, _ := os.ReadFile("/proc/self/smaps")
	for _, m := range cleanMappings(string(smaps)) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.from, m.to-m.from, unix.MADV_DONTNEED)
	}
}

// mapping is a range of addresses.
type mapping struct{ from, to uintptr }

// cleanMappings returns the read-only mappings of files in which every page equals the file. A page that was changed,
// by a relocation or a debugger's breakpoint, counts as anonymous and would be lost.
func cleanMappings(smaps string) (clean []mapping) {
	var m mapping // zero unless the lines describe a read-only mapping of a file
	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		if first, last, isRange := strings.Cut(fields[0], "-"); isRange {
			from, err1 := strconv.ParseUint(first, 16, 64)
			to, err2 := strconv.ParseUint(last, 16, 64)
			readOnly := fields[1] == "r--p" || fields[1] == "r-xp"
			if m = (mapping{}); err1 == nil && err2 == nil && readOnly && len(fields) > 5 && fields[5][0] == '/' {
				m = mapping{uintptr(from), uintptr(to)}
			}
			continue
		}
		switch {
		case fields[0] == "Anonymous:" && fields[1] != "0":
			m = mapping{}
		case fields[0] == "Swap:" && fields[1] == "0" && m.to != 0: // a changed page may also be swapped out
			clean = append(clean, m)
		}
	}
	return clean
}
