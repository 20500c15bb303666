package main

import (
	"cmp"
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

// "make dist" sets these through the linker. Other builds use the values that the go command records.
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

func releaseVersion(info *debug.BuildInfo) string {
	var module debug.Module
	if info != nil {
		module = info.Main
	}
	if module.Replace != nil {
		module = *module.Replace
	}
	return cmp.Or(stampedVersion, module.Version, "(devel)")
}

// versionText returns one line with the version, the commit, the Go version, the platform and the Kafka version that
// Tidemark is compatible with.
func versionText(info *debug.BuildInfo) string {
	if info == nil {
		return "tidemark (built without module support), Kafka " + cli.Version
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	commit := cmp.Or(stampedCommit, settings["vcs.revision"], "unknown")
	if settings["vcs.modified"] == "true" {
		commit += "+changes"
	}
	return fmt.Sprintf("tidemark %s commit %s %s %s/%s, Kafka %s",
		releaseVersion(info), commit, info.GoVersion, settings["GOOS"], settings["GOARCH"], cli.Version)
}
