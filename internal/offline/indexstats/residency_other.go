//go:build !linux

package indexstats

import (
	"errors"
	"io/fs"
	"os"
)

var pageSize = int64(os.Getpagesize())

func whyResidencyUnknown(string, fs.FileInfo) string { return "only supported on Linux" }

func resident(uintptr, int64, func([]byte)) error { return errors.ErrUnsupported }

func sampleResident(uintptr, int64) float64 { return -1 }
