// Package inventory decides which machines belong to a cluster: their identity and addresses, the list of hosts that
// control planes store, hosts that leave or are renamed, and which host is trusted for which facts. It does no I/O.
package inventory
