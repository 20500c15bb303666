// Package pagecache evicts real files from the page cache, and counts their cached pages. It needs Linux.
package pagecache
