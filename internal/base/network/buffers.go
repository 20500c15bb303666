package network

import "net"

// A connection transfers at most one socket buffer per round trip, so a small buffer slows down a link with high
// latency. Linux grows a buffer up to the last value of net.ipv4.tcp_wmem or net.ipv4.tcp_rmem. The usual send limit of
// 4 MiB allows at most 140 MB/s at 30 ms.

// SetBuffers fixes the buffer sizes of a socket, which turns off the kernel's autotuning. A size of 0 or less is left
// to the kernel. Errors are ignored, because the connection works with any size.
func SetBuffers(c net.Conn, sendBytes, receiveBytes int) {
	sized, ok := c.(interface {
		SetReadBuffer(bytes int) error
		SetWriteBuffer(bytes int) error
	})
	if ok && sendBytes > 0 {
		_ = sized.SetWriteBuffer(sendBytes)
	}
	if ok && receiveBytes > 0 {
		_ = sized.SetReadBuffer(receiveBytes)
	}
}
