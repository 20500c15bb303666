package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

// versionFile is the only source of the version number. tools/dist reads the same file. Between releases, it holds
// the next version with the suffix "-dev".
//
//go:embed VERSION
var versionFile string

// "make dist" sets these through the linker, so that a binary reports the version of its package.
var stampedVersion, stampedCommit string

func versionCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show the version of this binary",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(env.Stdout, versionText(buildInfo()))
			return err
		},
	}
}

func releaseVersion() string {
	return cmp.Or(stampedVersion, "v"+strings.TrimSpace(versionFile))
}

// moduleCommit returns the commit of a module that the go command has fetched, or "". Such a build has no git
// directory, but the version of an untagged commit ends with its time and hash.
func moduleCommit(module debug.Module) string {
	if module.Replace != nil {
		module = *module.Replace
	}
	if match := regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`).FindStringSubmatch(module.Version); match != nil {
		return match[1]
	}
	return ""
}

// versionText returns one line with the version, the commit, the Go version, the platform and the Kafka version that
// Tidemark is compatible with.
func versionText(info *debug.BuildInfo) string {
	if info == nil {
		return fmt.Sprintf("tidemark %s (built without module support), Kafka %s", releaseVersion(), cli.Version)
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	commit := cmp.Or(stampedCommit, settings["vcs.revision"], moduleCommit(info.Main), "unknown")
	if settings["vcs.modified"] == "true" {
		commit += "+changes"
	}
	return fmt.Sprintf("tidemark %s commit %s %s %s/%s, Kafka %s",
		releaseVersion(), commit, info.GoVersion, settings["GOOS"], settings["GOARCH"], cli.Version)
}
