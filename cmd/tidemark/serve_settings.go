package main

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"

	"tidemark/internal/config"
)

// settings are what the options and the file that they name add up to.
type settings struct {
	properties map[string]string
	remarks    []string       // on the file, for the log
	lost       []config.Guard // with the listeners that --listen replaced
}

// maxRemarks is how many remarks on a file are logged one by one.
const maxRemarks = 20

func (s settings) warn(logger *slog.Logger, file string) {
	for _, remark := range s.remarks[:min(len(s.remarks), maxRemarks)] {
		logger.Warn(remark, "file", file)
	}
	if more := len(s.remarks) - maxRemarks; more > 0 {
		logger.Warn("more lines of the file are left out or set a key again", "file", file, "lines", more)
	}
}

// settings puts the options together: the file, then --data and --listen, then --set.
func (o serveOptions) settings() (s settings, err error) {
	props := map[string]string{}
	if o.config != "" {
		text, err := os.ReadFile(o.config)
		if err != nil {
			return s, err
		}
		if props, s.remarks, err = config.ParseProperties(text); err != nil {
			return s, fmt.Errorf("%s: %w", o.config, err)
		}
	}
	set, err := parseSet(o.set)
	if err != nil {
		return s, err
	}
	if o.data != "" {
		delete(props, "log.dir")
		props["log.dirs"] = o.data
	} else if props["log.dirs"] == "" && props["log.dir"] == "" {
		props["log.dirs"] = defaultData
	}
	if o.listen != "" {
		s.lost = config.ListenOn(props, o.listen)
	} else if props["listeners"] == "" {
		props["listeners"] = "PLAINTEXT://" + defaultListen
	}
	maps.Copy(props, set)
	s.properties = props
	return s, nil
}

// parseSet reads the arguments of --set. No error quotes them: they may hold a password.
func parseSet(pairs []string) (map[string]string, error) {
	set := make(map[string]string, len(pairs))
	for i, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--set number %d of the command line: want key=value, without blanks around =", i+1)
		}
		set[key] = value
	}
	return set, nil
}
