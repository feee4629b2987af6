// Package upgrade derives the stage of a Kubernetes upgrade from the facts of the hosts, and reports problems
// before the upgrade starts. It does no I/O.
package upgrade
