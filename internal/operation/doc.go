// Package operation implements what commands do to a cluster. Apply, restore, etcd recovery, reset, forget and drain
// are pure functions from a snapshot to steps, which package engine runs. Backups and credentials are single requests
// to a host.
package operation
