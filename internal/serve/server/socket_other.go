//go:build !linux

package server

import (
	"net"
	"syscall"
)

// socket is unused on this platform; connections are read through package net.
type socket struct{}

func limitUnsent(syscall.RawConn) {}

func newSocket(syscall.RawConn) *socket { return nil }

func (*socket) Read([]byte) (int, error) { return 0, net.ErrClosed }

func (*socket) readAvailable([]byte) (int, error) { return 0, net.ErrClosed }

func (*socket) takeBlocked() bool { return true }

func (*socket) ended() bool { return false }

// pollWaiter is unused on this platform, because only connections with a socket wait in an admission queue.
type pollWaiter struct{}

func (*pollWaiter) wait()  {}
func (*pollWaiter) close() {}
