// Package gather collects the facts of the host on which it runs.
package gather
