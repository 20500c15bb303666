package cli

import (
	"os"
	"strings"
)

// ReadText reads a text file and strips the byte order mark that Windows editors add.
func ReadText(name string) (string, error) {
	data, err := os.ReadFile(name)
	return strings.TrimPrefix(string(data), "\xef\xbb\xbf"), err
}
