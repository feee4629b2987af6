// Package upgrade derives the stage of a Kubernetes upgrade from the facts of the hosts, and reports what the upgrade
// will run into. It does no I/O.
package upgrade
