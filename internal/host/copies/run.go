package copies

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Settings is the content of facts.BackupCopiesSettingsFile. It contains no secrets.
type Settings struct {
	Host string `json:"host"`
	// Servers lists the control plane nodes: "10.0.0.11:10270".
	Servers []string `json:"servers"`
	// Sources lists the worker's addresses from which the control plane nodes accept requests.
	Sources []netip.Addr `json:"sources,omitempty"`
}

// Run brings the copies on this worker up to date, and records the outcome.
func Run(ctx context.Context) error {
	const dir = backup.Directory(facts.BackupCopiesDir)
	servers, err := readServers(ctx)
	if err == nil {
		err = holder{dir: dir, servers: servers, room: diskRoom}.update(ctx)
	}
	if ctx.Err() != nil { // a restart of the service is no failure to record
		return ctx.Err()
	}

	held, listErr := dir.List(ctx)
	record := facts.BackupCopies{Time: time.Now()}
	if err = errors.Join(err, listErr); err != nil {
		record.Failed = err.Error()
	}
	if held = backup.Newest(held); len(held) > 0 {
		record.Newest = held[0].Name
		record.Taken = held[0].Time
	}
	content, _ := json.MarshalIndent(record, "", "  ") // marshaling these plain values cannot fail
	return errors.Join(err, renameio.WriteFile(facts.BackupCopiesRecordFile, append(content, '\n'), 0o600))
}

// readServers returns the control plane nodes in the worker's settings.
func readServers(ctx context.Context) ([]server, error) {
	var settings Settings
	content, err := limited.ReadFile(facts.BackupCopiesSettingsFile, limited.Settings)
	if err == nil {
		err = json.Unmarshal(content, &settings)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w; run \"kubewright apply\" to rewrite it",
			facts.BackupCopiesSettingsFile, err)
	}
	config, err := kubeletTLS()
	if err != nil {
		return nil, fmt.Errorf("reading the kubelet's credentials: %w", err)
	}

	var servers []server
	sources := source.Addresses{settings.Host: settings.Sources}
	for _, address := range settings.Servers {
		servers = append(servers, tlsServer(address, sources.Local(ctx, settings.Host, address), config))
	}
	return servers, nil
}

// kubeletTLS returns the TLS configuration with the kubelet's client certificate, which the kubelet itself renews.
func kubeletTLS() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(credential.KubeletClientPair, credential.KubeletClientPair)
	if err != nil {
		return nil, err
	}
	ca, err := limited.ReadFile(credential.PKIDir+"/ca.crt", limited.Key)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), ServerName: ServerName,
		MinVersion: tls.VersionTLS13}
	config.RootCAs.AppendCertsFromPEM(ca)
	return config, nil
}

// diskRoom implements holder.room.
func diskRoom() (room, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(facts.BackupCopiesDir, &disk); err != nil {
		return room{}, err
	}
	config, err := limited.ReadFile(checkpoint.Config, limited.Settings)
	if err != nil {
		return room{}, err
	}

	size := int64(disk.Blocks) * int64(disk.Bsize)
	threshold, err := evictionThreshold(config, size)
	if err != nil {
		return room{}, fmt.Errorf("%s: %w", checkpoint.Config, err)
	}
	free := int64(disk.Bavail) * int64(disk.Bsize)
	return room{beforeEviction: free - threshold, margin: size * marginPercent / 100}, nil
}
