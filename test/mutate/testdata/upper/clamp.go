// Package upper has a file with the same name as one in package lower.
package upper

import "tidemark/test/mutate/testdata/lower"

func clamp(n int) int {
	if n > 9 {
		return 9
	}
	return lower.Clamp(n)
}
