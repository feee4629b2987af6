// Package agent implements the short-lived process that runs on a host, and its client. The process lasts for one
// session, communicates over its standard input and output, opens no listening socket and leaves nothing running. It
// observes and applies the resources that it receives, and records on the host what it installed. It does not know
// about other hosts or the order of steps. The client works over any io.ReadWriteCloser; Launch provides one from an
// SSH connection.
package agent
