// Package doctor measures whether hosts are fit for a cluster, and finds the likely causes of an unhealthy one. It
// takes no locks and changes nothing.
package doctor
