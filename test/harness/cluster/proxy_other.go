//go:build !linux

package cluster

import (
	"errors"
	"net"
)

func peerInode(net.Conn) (uint32, error) {
	return 0, errors.New("network partitions between real processes need Linux")
}
