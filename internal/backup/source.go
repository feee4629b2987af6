package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/etcd"
)

// credentials are what members are asked with.
func (e Etcd) credentials() (*tls.Config, error) {
	ca, err := os.ReadFile(e.CA)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s holds no certificate", e.CA)
	}
	own, err := tls.LoadX509KeyPair(e.Certificate, e.Key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS12}, nil
}

// members are those that answer, and why others do not.
func (e Etcd) members(ctx context.Context, config *tls.Config) (found []etcd.Standing, unreachable []string) {
	answers := make([]etcd.Standing, len(e.Servers))
	why := make([]string, len(e.Servers))
	var asking sync.WaitGroup
	for i, server := range e.Servers {
		asking.Go(func() {
			var err error
			if answers[i], err = etcd.Stand(ctx, config, server); err != nil {
				why[i] = fmt.Sprintf("%s: %v", server, err)
			}
		})
	}
	asking.Wait()
	for i := range answers {
		if why[i] != "" {
			unreachable = append(unreachable, why[i])
		} else if !slices.ContainsFunc(found, func(s etcd.Standing) bool { return s.ID == answers[i].ID }) {
			found = append(found, answers[i])
		}
	}
	return found, unreachable
}

// led are the voting members that know the leader: what they have is the cluster's.
func led(members []etcd.Standing) []etcd.Standing {
	return slices.DeleteFunc(slices.Clone(members), func(s etcd.Standing) bool { return s.Learner || s.Leader == "" })
}

// behind is by how many entries of the log a member may lack what the leader has, to be level with it: they write on
// meanwhile.
const behind = 1000

// source is the member that a snapshot is taken of, of some that agree: one that does not lead, since that has the most
// to do, and is level with who does; the host's own if it can be.
func source(members []etcd.Standing) (etcd.Standing, error) {
	if len(members) == 0 {
		return etcd.Standing{}, errors.New("no member of etcd has a quorum")
	}
	ahead := slices.MaxFunc(members, func(a, b etcd.Standing) int { return cmp.Compare(a.Applied, b.Applied) }).Applied
	for _, leads := range []bool{false, true} {
		for _, m := range members { // in the order of settings: the host's own first
			if (m.ID == m.Leader) == leads && m.Applied+behind >= ahead {
				return m, nil
			}
		}
	}
	return members[0], nil // cannot be: the one that is ahead is level with itself
}

// agreeing compares what members had at one revision. It returns those that agree, and a warning if others differ:
// their data is damaged. If it cannot be told which are right, that is an error. One that does not say what it had is
// left out; if none does, all are taken to agree.
func (h Host) agreeing(ctx context.Context, config *tls.Config, members []etcd.Standing) (list []etcd.Standing,
	warning string, err error) {
	if len(members) < 2 {
		return members, "", nil
	}
	revision, err := etcd.Hashed(ctx, config, members[0].URL)
	if err != nil || revision == 0 {
		return members, "", ctx.Err()
	}
	hashes, errs := make([]etcd.Hash, len(members)), make([]error, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { hashes[i], errs[i] = etcd.HashAt(ctx, config, m.URL, revision) })
	}
	asking.Wait()
	var answered []etcd.Standing
	var have []etcd.Hash
	for i, m := range members {
		if errs[i] == nil {
			answered, have = append(answered, m), append(have, hashes[i])
		}
	}
	if len(answered) < 2 {
		return members, "", ctx.Err()
	}
	h.say("compared %d members of etcd at revision %d", len(answered), revision)
	return compare(answered, have, revision)
}

// compare is the pure part of agreeing. Hashes of members that forgot other old revisions say nothing of each other.
func compare(members []etcd.Standing, hashes []etcd.Hash, revision int64) (list []etcd.Standing, warning string,
	err error) {
	groups := map[etcd.Hash][]etcd.Standing{}
	differ := false
	for i, h := range hashes {
		groups[h] = append(groups[h], members[i])
		for j, other := range hashes {
			differ = differ || other.Compacted == h.Compacted && other.Of != h.Of && i != j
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
		var urls []string
		for _, m := range side {
			urls = append(urls, m.URL)
		}
		sides = append(sides, strings.Join(urls, ", "))
		if 2*len(side) > len(members) {
			list = side
		}
	}
	what := fmt.Sprintf("members of etcd have different data at revision %d: %s", revision,
		strings.Join(sides, " and "))
	if list == nil {
		return nil, "", errors.New(what +
			". Which is right cannot be told, so no backup is taken. Find out which member is damaged, and let it " +
			"rejoin with an empty data directory")
	}
	return list, what + fmt.Sprintf(". The backup has that of %s; let the other rejoin with an empty data directory",
		sides[slices.IndexFunc(sides, func(s string) bool { return strings.HasPrefix(s, list[0].URL) })]), nil
}
