// Package faultfs holds the examples as they were released. Do not edit them.
package faultfs
