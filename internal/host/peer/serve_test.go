package peer

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

func TestServeRequiresTheKey(t *testing.T) {
	key := protocol.PeerKey{1}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() {
		_ = Serve(ctx, l, key, func(string) (io.Reader, error) { return strings.NewReader(content), nil })
	})

	for name, c := range map[string]struct {
		key       protocol.PeerKey
		anonymous bool
		want      string
	}{
		"the run's key":  {key: key, want: content},
		"another key":    {key: protocol.PeerKey{2}},
		"no certificate": {anonymous: true},
	} {
		config, err := tlsConfig(c.key)
		if err != nil {
			t.Fatal(err)
		}
		config.VerifyConnection = nil // only the server's check is tested
		if c.anonymous {
			config.Certificates = nil
		}

		conn, err := tls.Dial("tcp", l.Addr().String(), config)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(conn, blob.Digest) // a rejected client's write can fail
		if got, _ := io.ReadAll(conn); string(got) != c.want {
			t.Errorf("a client with %s receives %q, want %q", name, got, c.want)
		}
		_ = conn.Close()
	}
}

func TestFetchRequiresAMinimumRate(t *testing.T) {
	for pause, want := range map[time.Duration]bool{time.Second: true, 3 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			here, there := net.Pipe()
			var sending sync.WaitGroup
			defer sending.Wait()
			defer func() { _ = here.Close() }()

			sending.Go(func() {
				for i := range content {
					time.Sleep(pause)
					_, _ = io.WriteString(there, content[i:i+1]) // it fails after the receiver has given up
				}
				_ = there.Close()
			})

			got, err := io.ReadAll(&pacedReader{conn: here, minBytes: 5, window: 10 * time.Second})
			if (err == nil) != want || (want && string(got) != content) {
				t.Errorf("with one byte every %s, the result is %q, %v", pause, got, err)
			}
		})
	}
}
