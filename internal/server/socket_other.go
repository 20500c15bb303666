//go:build !linux

package server

import (
	"net"
	"syscall"
)

// socket is only built where the system has better ways to read than package net.
type socket struct{}

func newSocket(syscall.RawConn) *socket { return nil }

func (*socket) Read([]byte) (int, error) { return 0, net.ErrClosed }
