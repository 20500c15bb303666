// Package lower is tested only through package upper.
package lower

// Clamp raises negative numbers to 0.
func Clamp(n int) int {
	if n < 0 {
		return 0
	}
	return n
}
