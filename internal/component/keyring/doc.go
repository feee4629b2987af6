// Package keyring holds the keys of a cluster in memory during a run, issues certificates and secrets to the hosts that
// are entitled to them, and decides when a key rotation advances.
package keyring
