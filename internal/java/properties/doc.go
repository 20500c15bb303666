// Package properties reads Java's properties files, as java.util.Properties does: ISO-8859-1, escapes, continued lines.
//
// It differs where Java would misread a whole file without a word: it skips a byte order mark, recognizes UTF-16 and
// UTF-32, and refuses a file that is not plain text.
package properties
