// Package quorum computes majorities, for etcd's voting members and for the locks of a run.
package quorum

// Majority returns the smallest number that is more than half of n. It is 1 for an empty group, which therefore never
// has a quorum.
func Majority(n int) int { return n/2 + 1 }

// Tolerance returns how many of n members can fail while a majority remains.
func Tolerance(n int) int { return max(n-Majority(n), 0) }
