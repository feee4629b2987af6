//go:build !linux

package main

// runOnHost handles no command line, because hosts run Linux.
func runOnHost([]string) (exitCode int, handled bool) { return 0, false }
