// Package alltest provides inputs for tests that need the steps of a whole cluster.
package alltest
