//go:build !linux

package broker

import "testing"

func mountSmall(*testing.T) (smallDisk, bool) { return smallDisk{}, false }
