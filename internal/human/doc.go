// Package human writes values for people to read.
//
//   - shell: names in the commands that messages suggest
//   - printable: users' text without control characters
//
// May import: no other folder.
package human
