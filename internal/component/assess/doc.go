// Package assess turns the facts and reports of the hosts into the findings that concern more than one component. The
// plan, check and status share them. It does no I/O.
package assess
