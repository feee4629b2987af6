// Package timing holds the durations that the long tests shorten. The build tag "quick" selects the short values, so
// no flag or setting of a released program can.
package timing
