package textfile

import (
	"fmt"
	"strings"
)

// CheckName refuses a private key that was pasted into a setting for the name of its file. Its error must take the
// place of any other about the file, because those quote the name.
func CheckName(setting, name string) error {
	if !strings.Contains(name, "PRIVATE KEY-----") {
		return nil
	}
	return fmt.Errorf("%s holds a private key in place of a file name: save the key in a file, and name that", setting)
}
