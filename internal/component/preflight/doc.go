// Package preflight finds the problems that a change would run into, from the facts and reports of the hosts. It does
// no I/O.
package preflight
