package layout

import (
	"strings"
	"testing"

	"tidemark/internal/kafka"
)

const unique = "2af08171296f45338c56672857f2958d"

func TestParseDir(t *testing.T) {
	for name, want := range map[string]PartitionDir{
		"orders--1":                     {"orders-", 1, Live},
		"orders-0":                      {"orders", 0, Live},
		"my-topic.v2-17":                {"my-topic.v2", 17, Live},
		"gone-0." + unique + "-delete":  {"gone", 0, Deleted},
		"a.b-c-3." + unique + "-future": {"a.b-c", 3, Future},
		"ghost-2147483647.x-stray":      {"ghost", 2147483647, Stray},
		"__cluster_metadata-0":          {kafka.MetadataTopic, 0, Live},
		"deleted-topic-delete-1":        {"deleted-topic-delete", 1, Live},
	} {
		got, ok := ParsePartitionDir(name)
		if !ok || got != want {
			t.Errorf("%s: %+v, %v; want %+v", name, got, ok, want)
		}
	}
	for _, name := range []string{"", "orders", "-0", "orders-", "orders-x", "orders-2147483648",
		"orders-0-delete", "remote-log-index-cache"} {
		if got, ok := ParsePartitionDir(name); ok {
			t.Errorf("%q is taken as %+v", name, got)
		}
	}
}

func TestDirName(t *testing.T) {
	id := kafka.UUID{0x2a, 0xf0, 0x81, 0x71, 0x29, 0x6f, 0x45, 0x33, 0x8c, 0x56, 0x67, 0x28, 0x57, 0xf2, 0x95, 0x8d}
	long := strings.Repeat("n", 249)
	for _, f := range []PartitionDir{{"orders", 7, Live}, {"a-b.c", 0, Deleted}, {"x", 1, Future}, {"x", 1, Stray}} {
		if got, ok := ParsePartitionDir(f.Name(id)); !ok || got != f {
			t.Errorf("%+v is named %s, which is read as %+v, %v", f, f.Name(id), got, ok)
		}
	}
	name := (PartitionDir{long, 12, Deleted}).Name(id)
	if len(name) != 255 || !strings.HasSuffix(name, "n-12."+unique+"-delete") {
		t.Errorf("a long topic is named %s", name)
	}
}

func TestParseFile(t *testing.T) {
	for name, want := range map[string]string{
		"00000000000000000042.log": Log, "00000000000000000042.txnindex.deleted": ".txnindex.deleted",
		"00000000000000000042.snapshot": Snapshot,
	} {
		if base, suffix, ok := ParseFile(name); !ok || base != 42 || suffix != want || FileName(base, suffix) != name {
			t.Errorf("%s: %d, %q, %v", name, base, suffix, ok)
		}
	}
	for _, name := range []string{"42.log", "+0000000000000000042.log", "00000000000000000042", "99999999999999999999.log",
		"0000000000000000004x.log", "leader-epoch-checkpoint"} {
		if _, _, ok := ParseFile(name); ok {
			t.Errorf("%s is taken for a segment's file", name)
		}
	}
}

func TestParseMetadataSnapshot(t *testing.T) {
	for _, want := range []string{"", ".part", ".deleted"} {
		end, epoch, suffix, ok := ParseMetadataSnapshot("00000000000000000042-0000000007.checkpoint" + want)
		if end != 42 || epoch != 7 || suffix != want || !ok {
			t.Errorf("%q: %d, %d, %q, %v", want, end, epoch, suffix, ok)
		}
	}
	for _, name := range []string{
		"bootstrap.checkpoint", "42-7.checkpoint", "00000000000000000042-0000000007.log",
		"99999999999999999999-0000000007.checkpoint", "00000000000000000042-9999999999.checkpoint",
	} {
		if _, _, _, ok := ParseMetadataSnapshot(name); ok {
			t.Errorf("%s is accepted", name)
		}
	}
}
