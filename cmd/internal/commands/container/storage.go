package container

import (
	"fmt"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/storage"
)

// storage runs kafka-storage but keeps an existing cluster id, for scripts that format with a random id on every start.
func (c *commands) storage(_ *cobra.Command, args []string) error {
	if status := storage.RunKeepingID(c.env, args); status != 0 {
		return &cli.Exit{Code: status}
	}
	return nil
}

// format writes the initial controllers into new log directories, as Bitnami's image does.
func (c *commands) format(s *startConfig) error {
	if s.initialControllers == "" {
		return nil
	}
	if err := storage.FormatWithVoters(c.env, s.properties, s.clusterID, s.initialControllers); err != nil {
		return fmt.Errorf("format the log directories with %s: %w", s.sourceName(initialKey), err)
	}
	return nil
}
