// Package agent starts agents on hosts and is their client. The client works over any io.ReadWriteCloser; Launch
// provides one from an SSH connection. The agent itself is in internal/host/server.
package agent
