package main

import (
	"os"
	"reflect"
	"slices"
	"testing"
)

func TestOnlyUnchangedFilePagesAreUnmapped(t *testing.T) {
	section := func(head, anonymous, swap string) string {
		return head + "\nRss:  64 kB\nAnonymous:  " + anonymous + " kB\nSwap:  " + swap + " kB\nVmFlags: rd mr\n"
	}
	got := cleanMappings(section("1000-2000 r-xp 00000000 fe:00 7 /opt/a b/tidemark (deleted)", "0", "0") +
		section("2000-3000 r--p 00001000 fe:00 7 /relocated", "4", "0") +
		section("3000-4000 r--p 00002000 fe:00 7 /relocated-and-swapped", "0", "4") +
		section("4000-5000 rw-p 00003000 fe:00 7 /writable", "0", "0") +
		section("5000-6000 r--p 00000000 00:00 0", "0", "0") +
		section("6000-7000 r-xp 00000000 00:00 0 [vdso]", "0", "0") +
		section("7000-8000 r--p 00004000 fe:00 7 /constants", "0", "0"))
	if want := []mapping{{0x1000, 0x2000}, {0x7000, 0x8000}}; !slices.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}

	unmapStartPages()
	smaps, err := os.ReadFile("/proc/self/smaps")
	code := reflect.ValueOf(unmapStartPages).Pointer()
	if !slices.ContainsFunc(cleanMappings(string(smaps)), func(m mapping) bool { return m.from <= code && code < m.to }) {
		t.Errorf("the program's code is not among the mappings (%v):\n%s", err, smaps)
	}
}
