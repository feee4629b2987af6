package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// userDir returns Kubewright's directory in one of the base directories of the XDG Base Directory Specification. The
// fallback is relative to the home directory.
func userDir(variable, fallback string) (string, error) {
	base := os.Getenv(variable)
	if base == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("finding your home directory: %w", err)
		}
		base = filepath.Join(home, fallback)
	}
	return filepath.Join(base, "kubewright"), nil
}

// workstationOf returns the places of a cluster's backup keys and copies. The keys are apart from the bundle store,
// which users share and cache. Without a home directory, the workstation has neither.
func workstationOf(clusterName string, in input) backup.Workstation {
	w := backup.Workstation{Cluster: clusterName}
	w.ClusterFile, _ = filepath.Abs(filepath.Join(in.dir, filepath.Base(in.file()))) // only tells clusters apart
	if config, err := userDir("XDG_CONFIG_HOME", ".config"); err == nil {
		w.KeyDir = filepath.Join(config, "backup-keys")
	}
	if state, err := userDir("XDG_STATE_HOME", ".local/state"); err == nil {
		w.Copies = backup.Directory(filepath.Join(state, "backups", clusterName))
	}
	return w
}

// loginKey implements backup.Workstation.LoginKey. A key behind a certificate does not count, because it stops giving
// access to the hosts when the certificate expires.
func (s *clusterSession) loginKey(ctx context.Context) string {
	for _, h := range s.cluster.With(v1alpha1.ControlPlane) {
		key := s.dialer.LoginKey(ctx, fleet.SSHTarget(h))
		if key == nil {
			continue
		}
		if recipient, usable := backup.SSHRecipient(key); usable {
			return recipient
		}
	}
	return ""
}

// protect ends a successful run that has applied the cluster file; see operation.ProtectCluster. It returns the text
// to print, which is empty if no backup was needed.
func (f *clusterFlags) protect(ctx context.Context, session *clusterSession, changed bool, start time.Time) string {
	text := report.Protection(operation.ProtectCluster(ctx, session.Session, changed, time.Since(start)))
	if text != "" && f.output == "json" {
		session.event(event.Event{Kind: event.Note, Message: text})
	}
	return text
}
