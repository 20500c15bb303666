package lint

import (
	"regexp"
	"strings"
	"testing"
)

func TestOnlyTheDeleterDeletesFromBuckets(t *testing.T) {
	exempt := regexp.MustCompile(`^test/|_test\.go$|^internal/storage/tier/(bucket/|s3/|objects/store|catalog/deleter)`)
	deletes := regexp.MustCompile(`([sS]tore|Bucket\(\))\.Delete[^\w\]]|\.Delete\(ctx,`) // not links in comments
	for _, name := range files(t, ".go") {
		if text := read(t, name); !exempt.MatchString(name) && strings.Contains(text, "internal/storage/tier") &&
			deletes.MatchString(text) {
			t.Errorf("%s deletes objects without proof of ownership; use catalog.Authorize", name)
		}
	}
}
