package measure

import (
	"net"
	"testing"
	"time"
)

func TestServerCountsReceivedSegments(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(err)
	defer func() { _ = listener.Close() }()
	at := listener.Addr().(*net.TCPAddr).AddrPort()
	client, err := net.Dial("tcp4", at.String())
	must(err)
	server, err := listener.Accept()
	must(err)
	defer server.Close()

	for range 2 {
		_, err = server.Write([]byte{1})
		must(err)
		_, err = client.Read(make([]byte, 1))
		must(err)
	}
	found, err := Local{}.Server(at)
	if err != nil || found.Source != at.Addr() || found.Routed || len(found.Connections) != 1 ||
		found.Connections[0].Segments != 2 || found.Connections[0].Silence > time.Minute {
		t.Errorf("Server(%s) = %+v, %v; want one direct connection with two recent segments", at, found, err)
	}

	must(client.Close())
	if found, err := (Local{}).Server(at); err != nil || len(found.Connections) > 0 {
		t.Errorf("Server(%s) = %+v, %v after the close; want no connection", at, found, err)
	}
}
