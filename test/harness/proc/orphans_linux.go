package proc

import "syscall"

// endWithParent makes the kernel kill a child when the thread that started it ends. That also covers a timeout of
// "go test", which runs no cleanups, and a child that is frozen.
func endWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
