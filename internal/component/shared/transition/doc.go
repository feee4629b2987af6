// Package transition tells components what changes on a host, and in which order: an upgrade, a new container runtime,
// stale kubelet checkpoints, or the loss of a role. Several components take part in each of these changes, and must
// agree on whether the node is drained and when its kubelet restarts.
package transition
