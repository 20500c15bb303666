//go:build !darwin

package main

// Time zones must also work in a container or chroot without /usr/share/zoneinfo. macOS always has that directory.
import _ "time/tzdata"
