// Package human writes values as people read them, and reads times as people type them. The package itself has sizes,
// times, spans and counts. Below it:
//
//   - shell: names in the commands that messages suggest
//   - printable: users' text without control characters
//
// May import: no other folder.
package human
