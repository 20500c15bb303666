//go:build !linux

package server

import (
	"net"
	"syscall"
)

// socket is unused on this platform; connections are read through package net.
type socket struct{}

func newSocket(syscall.RawConn) *socket { return nil }

func (*socket) Read([]byte) (int, error) { return 0, net.ErrClosed }
