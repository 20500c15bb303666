// Package admin holds the small administration tools: kafka-broker-api-versions, kafka-client-metrics, kafka-cluster,
// kafka-delegation-tokens, kafka-delete-records, kafka-get-offsets, kafka-leader-election, kafka-log-dirs and
// kafka-metadata-quorum.
//
// The tools print what Kafka's tools print. Their errors therefore name Java exception classes (see [cli.Failure]), and
// their lists follow the iteration order of Java's hash maps (see [cli.HashOrder]).
package admin

import (
	"errors"
	"fmt"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
)

// finish prints a tool's error, if there is one, and returns the exit status.
func finish(env *cli.Env, err error) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[*cli.Exit](err); ok {
		return exit.Code
	}
	printFailure(env, cli.AsFailure(err))
	return 1
}

// printFailure prints the message of f and, unless f is one of Kafka's TerseExceptions, its trace.
func printFailure(env *cli.Env, f *cli.Failure) {
	fmt.Fprintln(env.Stderr, f.Message)
	if f.Class != classTerse {
		fmt.Fprintln(env.Stderr, f.Trace())
	}
}

// bootstrapSettings reads the settings file, if one is given. --bootstrap-server or --bootstrap-controller replaces
// the addresses in it.
func bootstrapSettings(env *cli.Env, file string, hasFile bool, values argparse.Values,
) (settings cli.Properties, err error) {
	settings = cli.Properties{}
	if hasFile {
		if settings, err = env.ClientSettings(file); err != nil {
			return nil, err
		}
	}
	for _, kind := range []string{"server", "controller"} {
		key := "bootstrap." + kind + "s"
		delete(settings, key)
		if values.Has("--bootstrap-" + kind) {
			settings[key] = values["--bootstrap-"+kind]
		}
	}
	return settings, nil
}

// isUnsupported reports whether a request has failed because the node lacks its API.
func isUnsupported(err error) bool {
	return err != nil && strings.HasSuffix(cli.AsFailure(err).Class, ".UnsupportedVersionException")
}

func newAdmin(env *cli.Env, bootstrap, commandFile *cli.Option, clientID string) (*cli.Admin, error) {
	settings, err := clientSettings(env, bootstrap, commandFile, clientID)
	if err != nil {
		return nil, err
	}
	return cli.NewAdmin(env, settings)
}

// clientSettings reads the settings file and adds the brokers. clientID applies unless the file has its own.
func clientSettings(env *cli.Env, bootstrap, commandFile *cli.Option, clientID string) (cli.Properties, error) {
	var r cli.OptionReader
	settings := r.Settings(env, bootstrap, commandFile)
	if clientID != "" && settings["client.id"] == "" {
		settings["client.id"] = clientID
	}
	return settings, r.Err
}
