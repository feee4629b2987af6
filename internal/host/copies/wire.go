// Package copies keeps copies of the newest backups on a worker, so that they outlive the control plane. A timer on the
// worker requests them from the control plane nodes, with the kubelet's certificate. The worker has no key that can
// decrypt or sign a backup, and needs neither the Kubernetes API nor the workstation.
package copies

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
)

// ServerName is the TLS server name that selects backups on the signer's port. It is not a valid host name, so no
// kubelet can get a certificate for it.
const ServerName = "_backups.kubewright"

const (
	// MaxTransferTime limits the download of one backup.
	MaxTransferTime = 30 * time.Minute
	// stallTime limits the wait for a connection, and for each read or write.
	stallTime = 10 * time.Second
	// maxMessage limits the size of a request or a response in bytes.
	maxMessage = 1 << 20
)

// request is the only message that a worker sends on a connection.
type request struct {
	// Name selects the backup whose file follows the response. If it is empty, the response has the newest backup.
	Name string `json:"name,omitempty"`
}

type response struct {
	// Newest is nil if the control plane node has no backup.
	Newest  *backup.Info `json:"newest,omitempty"`
	Refused string       `json:"refused,omitempty"`
}

// watchedConn fails a read or write that makes no progress for stallTime.
type watchedConn struct{ net.Conn }

func (c watchedConn) renewDeadline() {
	_ = c.SetDeadline(time.Now().Add(stallTime)) // fails only if the connection is closed, which its next use reports
}

func (c watchedConn) Read(b []byte) (int, error) {
	c.renewDeadline()
	return c.Conn.Read(b)
}

func (c watchedConn) Write(b []byte) (int, error) {
	c.renewDeadline()
	return c.Conn.Write(b)
}

// send writes a message without a trailing newline, so that a file can follow it.
func send[T request | response](w io.Writer, message T) error {
	encoded, err := json.Marshal(message)
	if err == nil {
		_, err = w.Write(encoded)
	}
	return err
}

// Serve answers one request from a worker that the caller has authorized. It runs on a control plane node.
func Serve(ctx context.Context, conn net.Conn, host backup.Host) error {
	var r request
	if err := json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&r); err != nil {
		return fmt.Errorf("reading the request from %s: %w", conn.RemoteAddr(), err)
	}
	conn = watchedConn{conn}

	if r.Name == "" {
		newest, err := host.NewestLocal(ctx)
		if err != nil {
			return errors.Join(err, send(conn, response{Refused: err.Error()}))
		}
		return send(conn, response{Newest: newest})
	}

	file, err := backup.Directory(host.Directory).Open(ctx, r.Name)
	if err != nil {
		return errors.Join(err, send(conn, response{Refused: err.Error()}))
	}
	defer func() { _ = file.Close() }()
	if err := send(conn, response{}); err != nil {
		return err
	}
	_, err = io.Copy(conn, file)
	return err
}

// Refuse answers a request with the reason why it is not served, and returns that reason.
func Refuse(conn net.Conn, reason error) error {
	// Closing a connection with unread data resets it, which could discard the response.
	_ = json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&request{})
	return errors.Join(reason, send(conn, response{Refused: reason.Error()}))
}

// server is a control plane node, as a worker sees it.
type server struct {
	address string
	dial    func(ctx context.Context) (net.Conn, error)
}

// tlsServer returns the server at address. from is the local address to connect from, or nil for any.
func tlsServer(address string, from net.Addr, config *tls.Config) server {
	dialer := tls.Dialer{Config: config, NetDialer: &net.Dialer{Timeout: stallTime, LocalAddr: from}}
	return server{address: address,
		dial: func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", address) }}
}

// exchange sends a request, and writes what follows the response to file.
func (s server) exchange(ctx context.Context, r request, file io.Writer) (response, error) {
	conn, err := s.dial(ctx)
	if err != nil {
		return response{}, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	watched := watchedConn{conn}
	if err := send(watched, r); err != nil {
		return response{}, err
	}
	var answer response
	decoder := json.NewDecoder(io.LimitReader(watched, maxMessage))
	if err := decoder.Decode(&answer); err != nil {
		return response{}, err
	}
	if answer.Refused != "" {
		return response{}, errors.New(answer.Refused)
	}

	if r.Name != "" {
		_, err = io.Copy(file, io.MultiReader(decoder.Buffered(), watched))
	}
	return answer, err
}
