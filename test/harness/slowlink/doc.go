// Package slowlink delays IP packets, so that TCP sees a real round-trip time. A proxy cannot do that, because the
// kernel would acknowledge data before the proxy has delayed it. The link needs Linux, root and /dev/net/tun.
package slowlink
