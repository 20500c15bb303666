package metashell

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"tidemark/cmd/internal/cli"
)

const prompt = ">> "

// interact runs commands from standard input until EOF or "exit".
func (s *shell) interact(env *cli.Env) error {
	fmt.Fprintln(env.Stdout, "Loading...\nStarting...\n[ Kafka Metadata Shell ]")
	readLine := plainLines(env)
	if in, ok := env.Stdin.(*os.File); ok && cli.IsTerminal(in) && cli.IsTerminal(env.Stdout) {
		readLine = newEditor(s, in, env.Stdout).readLine
	}
	for p := commandParser(true); !s.ended; {
		line, err := readLine()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a command: %w", err)
		}
		s.remember(line)
		s.execute(p, splitWords(line))
		if err := s.out.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// plainLines returns a function that prints the prompt and reads a line, for use without a terminal.
func plainLines(env *cli.Env) func() (string, error) {
	lines := bufio.NewScanner(env.TextInput())
	rest := "" // input left after a carriage return, which also ends a line
	return func() (line string, _ error) {
		fmt.Fprint(env.Stdout, prompt)
		if rest == "" && !lines.Scan() {
			return "", cmp.Or(lines.Err(), io.EOF)
		}
		line, rest, _ = strings.Cut(cmp.Or(rest, lines.Text()), "\r")
		return line, nil
	}
}

// remember adds a line to the history, unless it begins with a space or repeats the last one.
func (s *shell) remember(line string) {
	entry := strings.TrimSpace(line)
	n := len(s.history)
	repeated := n > 0 && s.history[n-1] == entry
	if entry != "" && line[0] != ' ' && !repeated {
		s.history = append(s.history, entry)
	}
}

// splitWords splits a line at white space. A backslash protects the next character, and quotes protect a whole word.
// The result is never empty: if the line is empty or ends with a space, the last word is "".
func splitWords(line string) (words []string) {
	var word []rune
	var quote rune
	escaped := false
	for _, r := range line {
		switch {
		case escaped:
			word, escaped = append(word, r), false
		case r == '\\':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && word == nil && (r == '"' || r == '\''):
			quote = r
		case quote != 0 || !unicode.IsSpace(r):
			word = append(word, r)
		case word != nil:
			words, word = append(words, string(word)), nil
		}
	}
	return append(words, string(word))
}
