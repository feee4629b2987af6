package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/base/quorum"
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

// consistentMembers compares the members' data hashes at one revision. It returns the majority that agrees, with a
// warning if other members differ, which means that their data is corrupt. It fails if there is no majority. Members
// that return no hash are left out; if fewer than two return one, all members are assumed to agree.
func (h Host) consistentMembers(ctx context.Context, config *tls.Config,
	members []etcd.Progress) (agreeing []etcd.Progress, warning string, err error) {
	if len(members) < 2 {
		return members, "", nil
	}
	revision, err := etcd.HashedRevision(ctx, config, members[0].URL)
	if err != nil || revision == 0 { // no stored hashes to compare, which must not prevent a backup
		return members, "", ctx.Err()
	}

	hashes := make([]etcd.Hash, len(members))
	errs := make([]error, len(members))
	var queries sync.WaitGroup
	for i, m := range members {
		queries.Go(func() { hashes[i], errs[i] = etcd.HashAt(ctx, config, m.URL, revision) })
	}

	queries.Wait()
	var hashedMembers []etcd.Progress
	var memberHashes []etcd.Hash
	for i, m := range members {
		if errs[i] == nil {
			hashedMembers = append(hashedMembers, m)
			memberHashes = append(memberHashes, hashes[i])
		}
	}

	if len(hashedMembers) < 2 {
		return members, "", ctx.Err()
	}
	h.say("compared %d etcd members at revision %d", len(hashedMembers), revision)
	return compare(h.Settings.Host, hashedMembers, memberHashes, revision)
}

// compare returns the members whose data can be trusted, given that hashes[i] is the hash of members[i] at revision.
// These are all members if no hashes conflict, and otherwise the majority with equal hashes. It fails if there is no
// such majority. Every conflict has a warning, even one that fails. Hashes are comparable only between members that
// were compacted at the same revision. The argument host is the name of this host.
func compare(host string, members []etcd.Progress, hashes []etcd.Hash, revision int64) (majority []etcd.Progress,
	warning string, err error) {
	groups := map[etcd.Hash][]etcd.Progress{}
	conflict := false
	for i, h := range hashes {
		groups[h] = append(groups[h], members[i])
		for _, other := range hashes {
			isComparable := other.Compacted == h.Compacted
			if isComparable && other.Of != h.Of { // Of is the hash value
				conflict = true
			}
		}
	}

	if !conflict {
		return members, "", nil
	}

	var groupNames []string    // the names of each group of members with equal hashes
	for _, h := range hashes { // not over the map, so that the message lists the groups in a stable order
		group := groups[h]
		if group == nil {
			continue // this group is already listed
		}
		delete(groups, h)
		groupNames = append(groupNames, memberNames(group, host))
		if len(group) >= quorum.Majority(len(members)) {
			majority = group
		}
	}

	problem := fmt.Sprintf("etcd members have inconsistent data at revision %d: %s", revision,
		strings.Join(groupNames, " versus "))
	if majority == nil {
		return nil, problem + ". No majority of members agrees", errors.New(problem +
			". No backup was taken, because no majority of members agrees. " + manual.SeeInconsistentEtcd)
	}
	return majority, problem + ". The backup contains the data of " + memberNames(majority, host), nil
}

// memberNames lists members by their addresses. The local member gets the name of its host instead, because users read
// the message elsewhere, and could take a loopback address for another member.
func memberNames(members []etcd.Progress, host string) string {
	names := lists.Map(members, func(m etcd.Progress) string {
		address, err := url.Parse(m.URL)
		switch {
		case err != nil:
			return m.URL
		case net.ParseIP(address.Hostname()).IsLoopback():
			return host
		}
		return address.Hostname()
	})
	return strings.Join(names, " and ")
}
