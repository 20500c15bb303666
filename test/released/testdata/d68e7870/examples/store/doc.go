// Package tidemark holds the examples as they were released. Do not edit them.
package tidemark
