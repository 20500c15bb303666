package cli

import (
	"os"
	"strings"
)

// ReadText reads a text file, without the byte order mark that editors of Windows put before it.
func ReadText(name string) (string, error) {
	data, err := os.ReadFile(name)
	return strings.TrimPrefix(string(data), "\xef\xbb\xbf"), err
}
