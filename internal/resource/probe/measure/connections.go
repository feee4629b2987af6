package measure

import (
	"net/netip"
	"time"
)

// Server describes how the machine reaches a TCP server, and its established connections to that server.
type Server struct {
	// Source is the address from which the machine connects. It is invalid if there is no route.
	Source netip.Addr
	// Routed is true if the route leads through a gateway.
	Routed      bool
	Connections []Connection
}

// Connection is an established TCP connection.
type Connection struct {
	To netip.Addr
	// Segments counts the received segments that had data, and Silence is the time since the last of them.
	Segments int
	Silence  time.Duration
}
