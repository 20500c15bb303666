// Package properties reads Java's properties files, as java.util.Properties does: ISO-8859-1, escapes, continued lines.
//
// It differs where Java would misread a whole file without a word: a byte order mark of UTF-8 is skipped, and a file in
// UTF-16 or UTF-32 or with zero bytes is refused.
package properties
