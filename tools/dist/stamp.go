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
var validVersion = regexp.MustCompile(strings.NewReplacer(
	"NUMBER", `(0|[1-9]\d*)`, "PRE", `(0|[1-9]\d*|\d*[A-Za-z][0-9A-Za-z]*)`, "BUILD", `[0-9A-Za-z]+`,
).Replace(`^NUMBER\.NUMBER\.NUMBER(-PRE(\.PRE)*)?(\+BUILD(\.BUILD)*)?$`))

func git(args ...string) (string, error) {
	out, err := output(exec.Command("git", args...))
	return strings.TrimSpace(string(out)), err
}

func readStamp(version string) (stamp, error) {
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	commit, committed, err := readHead()
	if err != nil && epoch == "" {
		return stamp{}, errors.Join(err, errors.New("outside a git checkout, set SOURCE_DATE_EPOCH"))
	}
	seconds, err := strconv.ParseInt(cmp.Or(epoch, committed), 10, 64)
	if err != nil {
		return stamp{}, fmt.Errorf("SOURCE_DATE_EPOCH is %q; want seconds since 1970", epoch)
	}
	s := stamp{commit: commit, time: time.Unix(seconds, 0).UTC()}
	if version == "" {
		if version, err = s.defaultVersion(); err != nil {
			return stamp{}, err
		}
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

// defaultVersion appends the commit's time and hash to the number that every build prints, so that package managers
// see a later commit as an upgrade. Between releases, the suffix "-dev" makes the result sort below the next release.
func (s stamp) defaultVersion() (string, error) {
	number, err := os.ReadFile(mainPackage + "/VERSION")
	if err != nil {
		return "", err
	}
	version := strings.TrimSpace(string(number)) + "+" + s.time.Format("20060102150405")
	if s.commit != "" {
		version += fmt.Sprintf(".%.7s", s.commit)
	}
	return version, nil
}
