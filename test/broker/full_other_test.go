//go:build !linux

package broker_test

import "testing"

func mountSmall(*testing.T) (smallDisk, bool) { return smallDisk{}, false }
