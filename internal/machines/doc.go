// Package machines creates local test machines: systemd-nspawn containers on this computer that behave like fresh
// servers, with their own systemd, sshd, network, resource limits and disks. They are for trying Kubewright and for its
// end-to-end tests.
//
// Machines are grouped in sets. A set has a name, its own subnet of 198.18.0.0/15 (RFC 2544, never routed on the
// internet) and a network namespace that contains its bridge. Names, addresses and locks are per set, so several users
// of one computer do not interfere with each other.
//
// Runtime state is observed, never stored. A machine consists of the processes in its cgroup, kubewright/SET/NAME. Its
// mounts and network devices are in namespaces that disappear with those processes. Only the machine's disk and its
// specification (CPUs, memory, disk size) are stored. If the program is killed at any point, the next run therefore
// finds everything that was left behind.
//
// The package knows nothing about Kubernetes, clusters, or how the machines are used. Set exists only on Linux; the
// options and the status types are portable, because every workstation shows the commands' help.
package machines
