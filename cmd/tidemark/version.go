package main

import (
	"cmp"
	"fmt"
	"io"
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
		RunE:  func(*cobra.Command, []string) error { return printVersion(env.Stdout) },
	}
}

// addVersionFlag makes --version print the same line as the version command. It avoids cobra's version template,
// which would link text/template and keep the linker from dropping unused methods.
func addVersionFlag(root *cobra.Command) {
	show := root.Flags().BoolP("version", "v", false, "show the version of this binary")
	root.RunE = func(c *cobra.Command, _ []string) error {
		if !*show {
			return c.Help()
		}
		return printVersion(c.OutOrStdout())
	}
}

func printVersion(w io.Writer) error {
	_, err := fmt.Fprintln(w, versionText(buildInfo()))
	return err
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
