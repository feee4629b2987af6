package ssh

import (
	"context"
	"net"
	"strconv"
)

// Endpoint is an SSH server.
type Endpoint struct {
	// Host is a name or an IP address, after aliases in the SSH configuration have been replaced.
	Host string
	Port int
}

// Path returns the servers that a connection to a target passes through: the target first, then its jump hosts. It
// opens no connection, and cannot see the servers that a ProxyCommand uses.
func (d *Dialer) Path(ctx context.Context, t Target) ([]Endpoint, error) {
	r, err := d.route(ctx, t)
	if err != nil {
		return nil, err
	}
	var path []Endpoint
	for ; r != nil; r = r.via {
		host, port, _ := net.SplitHostPort(r.address) // the address was made by net.JoinHostPort
		number, _ := strconv.Atoi(port)
		path = append(path, Endpoint{Host: host, Port: number})
	}
	return path, nil
}
