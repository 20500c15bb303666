package network

// allowsOverlap is whether the kernel lets listeners with overlapping addresses share a port.
const allowsOverlap = false
