package human

import (
	"fmt"
	"strings"
)

// MaxListed limits how many partitions or names a log or an error lists individually.
const MaxListed = 20

// List joins the first MaxListed names and counts the rest.
func List(names []string) string {
	if more := len(names) - MaxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:MaxListed], ", "), more)
	}
	return strings.Join(names, ", ")
}
