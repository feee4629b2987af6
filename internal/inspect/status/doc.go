// Package status collects the health of a cluster and turns it into findings. It takes no locks and changes nothing.
package status
