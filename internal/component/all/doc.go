// Package all lists the components of a cluster, and collects their steps.
package all
