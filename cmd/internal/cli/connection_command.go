package cli

import "tidemark/internal/human/shell"

// Command returns the start of a suggested command line: the tool, with the flags that select this cluster. The
// settings are the result of [Connection.Load].
func (c Connection) Command(tool string, settings Properties) shell.Command {
	command := shell.Tidemark(tool).Flag("--bootstrap-server", settings["bootstrap.servers"])
	if c.File != "" {
		return command.Flag("--command-config", c.File)
	}
	return command
}
