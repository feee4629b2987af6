package renewal

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/host/copies"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// serveBackup answers the request of a worker that holds copies of backups.
func (s Settings) serveBackup(ctx context.Context, conn *tls.Conn) error {
	if err := s.checkHolder(conn.ConnectionState().PeerCertificates[0], conn.RemoteAddr().String()); err != nil {
		return copies.Refuse(conn, err)
	}
	host, err := etcdmember.BackupHost(nil /* say */)
	if err != nil {
		return copies.Refuse(conn, err)
	}
	return copies.Serve(ctx, conn, host)
}

// checkHolder returns an error unless the peer is the kubelet of a chosen worker, at one of that worker's addresses.
func (s Settings) checkHolder(peer *x509.Certificate, remote string) error {
	node, isKubelet := strings.CutPrefix(peer.Subject.CommonName, "system:node:")
	if !isKubelet || !slices.Contains(s.CopyHolders, node) {
		return fmt.Errorf("%q is not among the workers that hold copies of backups; run \"kubewright apply\"",
			peer.Subject.CommonName)
	}
	if !s.Sources.Allows(node, remote) {
		return fmt.Errorf("the request comes from %s, which is not an address of %s; if its addresses have changed, "+
			"run \"kubewright apply\"", source.IP(remote), node)
	}
	return nil
}
