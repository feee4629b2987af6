package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/client/etcd"
)

// credentials returns the TLS configuration for connecting to etcd members.
func (e Etcd) credentials() (*tls.Config, error) {
	ca, err := limited.ReadFile(e.CA, limited.Settings)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s contains no PEM certificate", e.CA)
	}

	clientCert, err := tls.LoadX509KeyPair(e.Certificate, e.Key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{clientCert}, MinVersion: tls.VersionTLS12}, nil
}

// members queries all etcd servers concurrently. It returns the status of each reachable member, and an error message
// for each unreachable server. A member that responds at several URLs is listed once.
func (e Etcd) members(ctx context.Context, config *tls.Config) (reachable []etcd.Progress, unreachable []string) {
	statuses := make([]etcd.Progress, len(e.Servers))
	failures := make([]string, len(e.Servers))
	var queries sync.WaitGroup
	for i, server := range e.Servers {
		queries.Go(func() {
			var err error
			if statuses[i], err = etcd.GetProgress(ctx, config, server); err != nil {
				failures[i] = fmt.Sprintf("%s: %v", server, err)
			}
		})
	}

	queries.Wait()
	for i := range statuses {
		if failures[i] != "" {
			unreachable = append(unreachable, failures[i])
		} else if !slices.ContainsFunc(reachable, func(s etcd.Progress) bool { return s.ID == statuses[i].ID }) {
			reachable = append(reachable, statuses[i])
		}
	}
	return reachable, unreachable
}

// votersWithLeader returns the voting members that have a leader. Only their data is known to be the cluster's.
func votersWithLeader(members []etcd.Progress) []etcd.Progress {
	return slices.DeleteFunc(slices.Clone(members), func(s etcd.Progress) bool { return s.Learner || s.Leader == "" })
}

// maxLag is the number of raft entries that a member may lag behind and still count as up to date. Some lag is normal,
// because writes continue while the members are queried.
const maxLag = 1000

// snapshotSource chooses the member to take the snapshot from. It prefers an up-to-date follower, because the leader is
// the busiest member, and among followers it prefers the local one.
func snapshotSource(members []etcd.Progress) (etcd.Progress, error) {
	if len(members) == 0 {
		return etcd.Progress{}, errors.New("no etcd member has quorum")
	}
	mostAdvanced := slices.MaxFunc(members, func(a, b etcd.Progress) int { return cmp.Compare(a.Applied, b.Applied) })
	upToDate := func(m etcd.Progress) bool { return m.Applied+maxLag >= mostAdvanced.Applied }

	for _, m := range members { // the settings list the local member first
		if m.ID != m.Leader && upToDate(m) {
			return m, nil
		}
	}
	for _, m := range members {
		if m.ID == m.Leader && upToDate(m) {
			return m, nil
		}
	}
	return members[0], nil // unreachable: the most advanced member always qualifies
}
