// Package kubehealth reports whether Kubernetes does its work: whether its control loops run, its API admits Pods, and
// its nodes start them. The reports run on a control plane node. They only read objects and make dry runs, and each has
// its own time limit, so that one request that hangs does not cost the results of the others.
//
// Text from the cluster is reduced to one bounded, printable line. The reports state facts; package status decides how
// severe they are.
package kubehealth
