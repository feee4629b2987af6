package systemd

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"
)

func TestOnlyStopAcceptsAnUnknownUnit(t *testing.T) {
	const unknown, denied = "org.freedesktop.systemd1.NoSuchUnit", "org.freedesktop.DBus.Error.AccessDenied"
	for _, c := range []struct {
		method, reply string
		fails         bool
	}{
		{"Stop", unknown, false},
		{"Stop", denied, true},
		{"Start", unknown, true},
	} {
		client := refusedClient(t, c.reply)
		call := client.Stop
		if c.method == "Start" {
			call = client.Start
		}
		if err := call(t.Context(), "dev-sda2.swap"); (err != nil) != c.fails {
			t.Errorf("%s with the reply %s = %v; want an error: %t", c.method, c.reply, err, c.fails)
		}
	}
}

// refusedClient returns a client whose systemd answers every call with the named D-Bus error.
func refusedClient(t *testing.T, errorName string) *Local {
	t.Helper()
	var servers sync.WaitGroup
	conn, err := dbus.NewConnection(func() (*godbus.Conn, error) {
		near, far := net.Pipe()
		servers.Go(func() { refuseCalls(far, errorName) })
		bus, err := godbus.NewConn(near)
		if err != nil {
			return nil, err
		}
		return bus, bus.Auth([]godbus.Auth{godbus.AuthExternal("0")})
	})
	if err != nil {
		t.Fatal(err)
	}

	client := &Local{conn: conn}
	t.Cleanup(func() {
		client.Close()
		servers.Wait()
	})
	return client
}

// refuseCalls serves one D-Bus connection until the client closes it.
func refuseCalls(conn net.Conn, errorName string) {
	defer func() { _ = conn.Close() }()
	in := bufio.NewReader(conn)
	for _, reply := range []string{"REJECTED EXTERNAL\r\n", "OK " + strings.Repeat("0", 32) + "\r\n"} {
		_, _ = in.ReadString('\n')
		_, _ = fmt.Fprint(conn, reply)
	}
	_, _ = in.ReadString('\n') // BEGIN

	for {
		call, err := godbus.DecodeMessage(in)
		if err != nil {
			return
		}
		reply := godbus.Message{Type: godbus.TypeError, Headers: map[godbus.HeaderField]godbus.Variant{
			godbus.FieldErrorName:   godbus.MakeVariant(errorName),
			godbus.FieldReplySerial: godbus.MakeVariant(call.Serial()),
		}}
		if reply.EncodeTo(conn, binary.LittleEndian) != nil {
			return
		}
	}
}
