package network

import "net"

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
