package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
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

	own, err := tls.LoadX509KeyPair(e.Certificate, e.Key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS12}, nil
}

// members returns the status of each reachable member, and an error message for each unreachable one.
func (e Etcd) members(ctx context.Context, config *tls.Config) (found []etcd.Progress, unreachable []string) {
	answers := make([]etcd.Progress, len(e.Servers))
	why := make([]string, len(e.Servers))
	var asking sync.WaitGroup
	for i, server := range e.Servers {
		asking.Go(func() {
			var err error
			if answers[i], err = etcd.GetProgress(ctx, config, server); err != nil {
				why[i] = fmt.Sprintf("%s: %v", server, err)
			}
		})
	}

	asking.Wait()
	for i := range answers {
		if why[i] != "" {
			unreachable = append(unreachable, why[i])
		} else if !slices.ContainsFunc(found, func(s etcd.Progress) bool { return s.ID == answers[i].ID }) {
			found = append(found, answers[i])
		}
	}
	return found, unreachable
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
	ahead := slices.MaxFunc(members, func(a, b etcd.Progress) int { return cmp.Compare(a.Applied, b.Applied) }).Applied
	for _, leads := range []bool{false, true} {
		for _, m := range members { // in the order of Settings, local member first
			if (m.ID == m.Leader) == leads && m.Applied+maxLag >= ahead {
				return m, nil
			}
		}
	}
	return members[0], nil // unreachable: the most advanced member always qualifies
}

// consistentMembers compares the members' data hashes at one revision. It returns the majority that agrees, with a
// warning if other members differ, which means that their data is corrupt. It fails if there is no majority. Members
// that return no hash are left out; if fewer than two return one, all members are assumed to agree.
func (h Host) consistentMembers(ctx context.Context, config *tls.Config, members []etcd.Progress) (list []etcd.Progress,
	warning string, err error) {
	if len(members) < 2 {
		return members, "", nil
	}
	revision, err := etcd.HashedRevision(ctx, config, members[0].URL)
	if err != nil || revision == 0 {
		return members, "", ctx.Err()
	}

	hashes := make([]etcd.Hash, len(members))
	errs := make([]error, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { hashes[i], errs[i] = etcd.HashAt(ctx, config, m.URL, revision) })
	}

	asking.Wait()
	var answered []etcd.Progress
	var have []etcd.Hash
	for i, m := range members {
		if errs[i] == nil {
			answered = append(answered, m)
			have = append(have, hashes[i])
		}
	}

	if len(answered) < 2 {
		return members, "", ctx.Err()
	}
	h.say("compared %d etcd members at revision %d", len(answered), revision)
	return compare(answered, have, revision)
}

// compare implements consistentMembers without I/O. Hashes are comparable only between members that were compacted at
// the same revision.
func compare(members []etcd.Progress, hashes []etcd.Hash, revision int64) (list []etcd.Progress, warning string,
	err error) {
	groups := map[etcd.Hash][]etcd.Progress{}
	differ := false
	for i, h := range hashes {
		groups[h] = append(groups[h], members[i])
		for j, other := range hashes {
			differ = differ || (other.Compacted == h.Compacted && other.Of != h.Of && i != j)
		}
	}

	if !differ {
		return members, "", nil
	}

	var sides []string
	for _, h := range hashes {
		side := groups[h]
		if side == nil {
			continue
		}
		delete(groups, h)
		urls := lists.Map(side, func(m etcd.Progress) string { return m.URL })
		sides = append(sides, strings.Join(urls, ", "))
		if len(side) >= quorum.Majority(len(members)) {
			list = side
		}
	}

	what := fmt.Sprintf("etcd members have inconsistent data at revision %d: %s", revision,
		strings.Join(sides, " and "))
	if list == nil {
		return nil, "", errors.New(what +
			". No backup was taken, because no majority of members agrees. Find the corrupt member and let it " +
			"rejoin with an empty data directory")
	}
	return list, what + fmt.Sprintf(". The backup contains the data of %s; let the differing member rejoin with an empty data directory",
		sides[slices.IndexFunc(sides, func(s string) bool { return strings.HasPrefix(s, list[0].URL) })]), nil
}
