package testpod

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// connectTime limits the wait for kube-proxy and the name servers to learn of a new Service.
const connectTime = 12 * time.Second

// Connect uses the Service of Deploy from another test Pod on the same node. Its result is a Connected. The pause image
// serves nothing, so the agent listens in the network namespace of the Deployment's Pod.
type Connect struct {
	Name   string  `json:"name"`
	Server Started `json:"server"`
	// Client is the UID of the Pod that connects.
	Client string `json:"client"`
	// Resolve selects a lookup of the Service's name.
	Resolve bool `json:"resolve,omitempty"`
	// NodePorts lists the addresses of the node at which the Service must be reached too.
	NodePorts []netip.AddrPort `json:"nodePorts,omitempty"`
}

// Connected holds the reasons why parts of Connect failed. Those of the others are empty.
type Connected struct {
	Service string `json:"service,omitempty"`
	Lookup  string `json:"lookup,omitempty"`
	// NodePort is tried only if the Service is reached.
	NodePort string `json:"nodePort,omitempty"`
	// Direct is the result of a connection that bypasses the Service. It is made only after a failure.
	Direct string `json:"direct,omitempty"`
}

// ID is named after the Service.
func (c Connect) ID() resource.ID { return resource.ID{Kind: "test-connect", Name: c.Name} }

// Look connects from the client Pod to the Service and its NodePorts, resolves the Service's name if Resolve is set,
// and returns a Connected. It repeats the test until it passes, for at most connectTime.
func (c Connect) Look(ctx context.Context, env *resource.Env) (Connected, error) {
	serverNetwork, _, err := findSandbox(ctx, env, c.Server.UID)
	if err != nil {
		return Connected{}, err
	}
	reach := Reach{UID: c.Client, Resolve: c.Resolve, IPv6: c.Server.Service.Is6()}
	// The client has one DNS query for each of its name servers, or none unless Resolve is set.
	clientNetwork, dnsQueries, err := reach.prepare(ctx, env, c.Name+"."+metav1.NamespaceSystem)
	if err != nil {
		return Connected{}, err
	}

	podAddress := netip.AddrPortFrom(c.Server.Address, Port)
	serviceAddress := netip.AddrPortFrom(c.Server.Service, Port)
	// This process acts as the server, by listening in the network namespace of the server Pod.
	listener, err := env.Measure.ListenTCP(serverNetwork, podAddress)
	if err != nil {
		return Connected{}, err
	}
	defer func() { _ = listener.Close() }()

	var result Connected
	// An attempt uses ctx instead of the context from Poll, so that connectTime does not cancel it and lose its result.
	lastFailure, err := resource.Poll(ctx, env, pollEvery, connectTime, func(context.Context) (string, error) {
		targets := append([]measure.Target{{At: serviceAddress}}, dnsQueries...)
		reached, err := env.Measure.Reach(ctx, clientNetwork, targets)
		if err != nil {
			return "", err
		}
		// The first result belongs to the Service, and the others to the DNS queries.
		result.Service = connectionFailure(reached[0], listener)
		if c.Resolve {
			result.Lookup = lookupFailure(reached[1:])
		}

		result.NodePort = ""
		if result.Service == "" {
			result.NodePort, err = c.nodePortFailure(ctx, env, clientNetwork, listener)
		}
		return cmp.Or(result.Service, result.Lookup, result.NodePort), err
	})
	if lastFailure == "" {
		return result, err
	}

	// The test still fails. A direct connection to the Pod shows whether the Service or the Pod network is at fault.
	reached, err := env.Measure.Reach(ctx, clientNetwork, []measure.Target{{At: podAddress}})
	if err == nil {
		result.Direct = connectionFailure(reached[0], listener)
	}
	return result, err
}

// nodePortFailure tries one address after another, so that the listener shows which connection arrives.
func (c Connect) nodePortFailure(ctx context.Context, env *resource.Env, client string, listener *net.TCPListener,
) (string, error) {
	for _, at := range c.NodePorts {
		reached, err := env.Measure.Reach(ctx, client, []measure.Target{{At: at}})
		if err != nil {
			return "", err
		}
		if why := connectionFailure(reached[0], listener); why != "" {
			return at.String() + ": " + why, nil
		}
	}
	return "", nil
}

// connectionFailure returns why a connection did not arrive at the listener. A target also counts as reached if it
// refuses the connection, or if a stale rule leads to another server.
func connectionFailure(r measure.Reached, listener *net.TCPListener) string {
	if r.Obstacle != "" {
		return r.Why
	}
	_ = listener.SetDeadline(time.Now().Add(time.Second)) // fails only if the listener is closed
	conn, err := listener.Accept()
	if err != nil {
		return "the connection is refused, or does not arrive at the Pod"
	}
	_ = conn.Close()
	return ""
}

// lookupFailure returns why no name server returned an address.
func lookupFailure(answers []measure.Reached) string {
	why := "the Pod gets no name server"
	for _, a := range slices.Backward(answers) {
		if a.Obstacle == "" {
			return ""
		}
		why = a.At.Addr().String() + ": " + a.Why
	}
	return why
}
