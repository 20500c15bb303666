package proc

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// DiskBytes returns how much the process has read from and written to block devices. That excludes reads from the page
// cache, and files on tmpfs. It needs Linux.
func (p *Process) DiskBytes() (read, written int64, err error) {
	select {
	case <-p.ended:
		const blockBytes = 512
		usage := p.cmd.ProcessState.SysUsage().(*syscall.Rusage)
		return usage.Inblock * blockBytes, usage.Oublock * blockBytes, nil
	default:
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.PID()))
	if err != nil {
		return 0, 0, err
	}
	_, counts, _ := strings.Cut(string(text), "read_bytes:")
	_, err = fmt.Sscanf(counts, "%d\nwrite_bytes: %d", &read, &written)
	return read, written, err
}
