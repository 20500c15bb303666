package container

import (
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/storage"
	"tidemark/internal/controller"
)

// format does the work of "configure FILE" and of the image's "kafka-storage format --ignore-formatted". The second
// argument is the cluster id; without it, the id is random.
func (c *commands) format(cmd *cobra.Command, args []string) error {
	if err := c.configure(cmd.Context(), args[0]); err != nil {
		return err
	}
	if len(args) == 1 {
		id, err := controller.NewUUID(rand.Reader)
		if err != nil {
			return err
		}
		args = append(args, id.String())
	}
	var problems strings.Builder
	env := *c.env
	env.Stderr = &problems
	status := storage.Tool.Run(cmd.Context(), &env, []string{"format", "--ignore-formatted", "-t", args[1], "-c", args[0]})
	if strings.Contains(problems.String(), "Invalid cluster.id") {
		fmt.Fprintln(env.Stdout, "The log directories are already formatted and keep their id.")
		return nil
	}
	fmt.Fprint(c.env.Stderr, problems.String())
	if status != 0 {
		return &cli.Exit{Code: status}
	}
	return nil
}
