// Package shell builds the commands that messages suggest, so that an operator can paste them safely.
package shell

import "strings"

// Quote returns s as one word of a POSIX shell. It adds quotes only if s needs them or looks like a flag.
func Quote(s string) string {
	if s != "" && s[0] != '-' && s[0] != '=' && !strings.ContainsFunc(s, special) { // zsh expands =NAME
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func special(r rune) bool {
	alphanumeric := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
	return !alphanumeric && !strings.ContainsRune("/._-+,:@%=", r)
}
