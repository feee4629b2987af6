package measure

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

// NameServer is the result of querying a DNS server.
type NameServer struct {
	Address string `json:"address"`
	// Took is the response time.
	Took time.Duration `json:"took,omitempty"`
	// Why explains why the server did not respond. It is empty if the server sent any response.
	Why string `json:"why,omitempty"`
}

// NameServers queries all servers concurrently for a name and waits at most limit. A server is an IP address with an
// optional port: "192.0.2.1", "192.0.2.1:5353".
func (Local) NameServers(ctx context.Context, servers []string, name string, limit time.Duration) []NameServer {
	list := make([]NameServer, len(servers))
	var all sync.WaitGroup
	for i, s := range servers {
		all.Go(func() { list[i] = askNameServer(ctx, s, name, limit) })
	}
	all.Wait()
	return list
}

// askNameServer sends a query to one DNS server, and returns its response time or the reason why it did not respond.
func askNameServer(ctx context.Context, server, name string, limit time.Duration) NameServer {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		if _, err := netip.ParseAddrPort(server); err == nil { // the server's address includes a port
			return (&net.Dialer{}).DialContext(ctx, network, server)
		}
		return (&net.Dialer{}).DialContext(ctx, network, net.JoinHostPort(server, "53"))
	}}
	start := time.Now()
	_, err := resolver.LookupNS(limited, name)

	responded := NameServer{Address: server, Took: time.Since(start)}
	if err == nil {
		return responded
	}
	dnsErr, isDNSErr := errors.AsType[*net.DNSError](err)
	if !isDNSErr {
		return NameServer{Address: server, Why: err.Error()}
	}

	// NXDOMAIN, a refusal and SERVFAIL ("server misbehaving") all count as a response.
	networkFailed := dnsErr.IsTimeout || (dnsErr.IsTemporary && dnsErr.Err != "server misbehaving")
	if networkFailed && !dnsErr.IsNotFound {
		return NameServer{Address: server, Why: dnsErr.Err}
	}
	return responded
}

// Resolves reports whether the machine's resolver finds an address for a name. It returns an error if the lookup has no
// definite result.
func (Local) Resolves(ctx context.Context, name string) (bool, error) {
	_, err := (&net.Resolver{PreferGo: true}).LookupHost(ctx, name)
	if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		return false, nil
	}
	return err == nil, err
}
