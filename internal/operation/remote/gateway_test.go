package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

func clusterOf(hosts string) *cluster.Cluster {
	return &cluster.Cluster{Cluster: &v1alpha1.Cluster{Name: "prod", Hosts: hostsNamed(hosts)}}
}

func TestGatewayDoesNotWaitForUnusableHosts(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	g, err := OpenGateway(ctx, clusterOf("silent down unready foreign c1 c2"), inMemory(t))
	noError(t, err)
	defer g.Close()
	if !strings.HasPrefix(g.host.Name, "c") || !g.Alive() || ctx.Err() != nil {
		t.Errorf("chose %s (connected: %t); the context's error is %v", g.host.Name, g.Alive(), ctx.Err())
	}
}

func TestGatewayExplainsEachControlPlaneAndIgnoresWorkers(t *testing.T) {
	c := clusterOf("w1 down unready foreign")
	c.Hosts[0].Roles = []v1alpha1.Role{v1alpha1.Worker}
	g, err := OpenGateway(t.Context(), c, inMemory(t))
	if err == nil {
		g.Close()
		t.Fatalf("chose %s", g.host.Name)
	}
	for _, want := range []string{"ready: down: no route", "unready: the API server is not ready", `"staging"`} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
	}
}

func TestForwardedConnectionEndsWhenTheServerClosesIt(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer func() { _ = l.Close() }()
	go func() {
		if conn, err := l.Accept(); err == nil {
			_, _ = io.WriteString(conn, "hello") // the client checks what arrives
			_ = conn.Close()
		}
	}()

	c := clusterOf("c1")
	c.Cluster.APIServer.Port = l.Addr().(*net.TCPAddr).Port
	g, err := OpenGateway(t.Context(), c, inMemory(t))
	noError(t, err)
	defer g.Close()

	var got []byte
	noError(t, g.Forward(t.Context(), func(local string) error {
		conn, err := net.Dial("tcp", local)
		noError(t, err)
		noError(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
		got, err = io.ReadAll(conn)
		return errors.Join(err, conn.Close())
	}))
	if string(got) != "hello" {
		t.Errorf("the forwarded connection received %q; want %q", got, "hello")
	}
}
