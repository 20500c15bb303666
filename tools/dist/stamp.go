package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// stamp identifies a release.
type stamp struct {
	version string // without a leading "v"
	commit  string
	time    time.Time // of every file in the release
}

// validVersion matches the semantic versions that deb and rpm can also express.
var validVersion = regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.]+)?(\+[0-9A-Za-z.]+)?$`)

func git(args ...string) (string, error) {
	out, err := output(exec.Command("git", args...))
	return strings.TrimSpace(string(out)), err
}

func readStamp(version string) (stamp, error) {
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	commit, committed, err := readHead()
	if err != nil && (version == "" || epoch == "") {
		return stamp{}, errors.Join(err, errors.New("outside a git checkout, set VERSION and SOURCE_DATE_EPOCH"))
	}
	seconds, err := strconv.ParseInt(cmp.Or(epoch, committed), 10, 64)
	if err != nil {
		return stamp{}, fmt.Errorf("SOURCE_DATE_EPOCH is %q; want seconds since 1970", epoch)
	}
	s := stamp{commit: commit, time: time.Unix(seconds, 0).UTC()}
	if version == "" {
		version = s.versionFromTags()
	}
	if s.version = strings.TrimPrefix(version, "v"); !validVersion.MatchString(s.version) {
		return stamp{}, fmt.Errorf("%q is not a valid version; use a form like VERSION=1.2.3 or 1.2.3-rc.1", version)
	}
	return s, nil
}

func readHead() (commit, seconds string, err error) {
	head, err := git("log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return "", "", err
	}
	commit, seconds, _ = strings.Cut(head, " ")
	changes, err := git("status", "--porcelain", "--untracked-files=normal")
	if changes != "" {
		commit += "+changes"
	}
	return commit, seconds, err
}

// versionFromTags returns the commit's tag. For an untagged commit it appends time and hash to the last tag, so that
// package managers see a later commit as an upgrade.
func (s stamp) versionFromTags() string {
	if tag, err := git("describe", "--tags", "--match=v[0-9]*", "--exact-match"); err == nil {
		return tag
	}
	tag, err := git("describe", "--tags", "--match=v[0-9]*", "--abbrev=0")
	if err != nil {
		tag = "v0.0.0"
	}
	return fmt.Sprintf("%s+%s.%.7s", tag, s.time.Format("20060102150405"), s.commit)
}
