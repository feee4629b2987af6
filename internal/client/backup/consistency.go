package backup

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/client/etcd"
)

// A survey holds what a backup has learned about the data of the etcd members. The zero value proves nothing.
type survey struct {
	// voters lists the reachable voting members that have a leader.
	voters []etcd.Progress
	// roster is etcd's own list of all members, or nil if it is unknown.
	roster []etcd.Member
	// hashes holds the hashes of the members' data at revision, by member ID. A member that has restarted has none.
	hashes   map[string]etcd.Hash
	revision int64
}

// surveyMembers queries the members and their data hashes. Missing hashes must not prevent a backup, so it never fails.
func (h Host) surveyMembers(ctx context.Context, config *tls.Config) survey {
	reachable, _ := h.Etcd.members(ctx, config)
	voters := votersWithLeader(reachable)
	s := survey{voters: voters, hashes: map[string]etcd.Hash{}}
	if len(voters) == 0 {
		return s
	}
	if roster, err := etcd.Members(ctx, config, voters[0].URL); err == nil {
		s.roster = roster
	}

	if len(voters) < 2 {
		return s
	}
	revision, err := etcd.HashedRevision(ctx, config, voters[0].URL)
	if err != nil || revision == 0 {
		return s
	}
	s.revision = revision

	hashes := make([]etcd.Hash, len(voters))
	errs := make([]error, len(voters))
	var queries sync.WaitGroup
	for i, m := range voters {
		queries.Go(func() { hashes[i], errs[i] = etcd.HashAt(ctx, config, m.URL, revision) })
	}

	queries.Wait()
	for i, m := range voters {
		if errs[i] == nil {
			s.hashes[m.ID] = hashes[i]
		}
	}
	if len(s.hashes) >= 2 {
		h.say("compared %d etcd members at revision %d", len(s.hashes), revision)
	}
	return s
}

// groups returns the members that have a hash, grouped by that hash. It keeps the order of the members.
func (s survey) groups() [][]etcd.Progress {
	var groups [][]etcd.Progress
	position := map[etcd.Hash]int{}
	for _, m := range s.voters {
		hash, hasHash := s.hashes[m.ID]
		if !hasHash {
			continue
		}
		if _, isKnown := position[hash]; !isKnown {
			position[hash] = len(groups)
			groups = append(groups, nil)
		}
		groups[position[hash]] = append(groups[position[hash]], m)
	}
	return groups
}

// conflicts reports whether the data of any two members differs. Hashes are comparable only between members that were
// compacted at the same revision.
func (s survey) conflicts() bool {
	for _, a := range s.hashes {
		for _, b := range s.hashes {
			if a.Compacted == b.Compacted && a.Of != b.Of { // Of is the hash value
				return true
			}
		}
	}
	return false
}

// majority returns the members with equal hashes that are a majority of the cluster, or nil if there are none. A
// majority of the members with a hash would not do, because it can consist of corrupt members.
func (s survey) majority() []etcd.Progress {
	listedVoters := slices.DeleteFunc(slices.Clone(s.roster), func(m etcd.Member) bool { return m.Learner })
	size := max(len(listedVoters), len(s.voters))

	for _, group := range s.groups() {
		if len(group) >= quorum.Majority(size) {
			return group
		}
	}
	return nil
}

// differing returns the members whose data may be corrupt: in a conflict, those outside the majority.
func (s survey) differing() []etcd.Progress {
	if !s.conflicts() {
		return nil
	}
	majority := s.majority()
	hashed := slices.Concat(s.groups()...)
	return slices.DeleteFunc(hashed, func(m etcd.Progress) bool { return hasMember(majority, m.ID) })
}

// clears reports whether the member with this ID has left the cluster, or agrees with a majority. A member gets a new
// ID when its data is discarded, and in a restore.
func (s survey) clears(id string) bool {
	if s.roster == nil {
		return false
	}
	isMember := slices.ContainsFunc(s.roster, func(m etcd.Member) bool { return m.ID == id })
	return !isMember || hasMember(s.majority(), id)
}

// trusted returns the members that a snapshot may be taken from, given the Suspects of earlier backups. It fails if
// members differ now, and no majority agrees. The argument host is the name of this host.
func (s survey) trusted(host string, suspects map[string]string) ([]etcd.Progress, error) {
	if majority := s.majority(); majority != nil {
		return majority, nil
	}
	if s.conflicts() {
		return nil, errors.New(s.describeConflict(host) +
			". No backup was taken, because no majority of members agrees. " + manual.SeeInconsistentEtcd)
	}

	isSuspect := func(m etcd.Progress) bool {
		_, isListed := suspects[m.ID]
		return isListed
	}
	unsuspected := slices.DeleteFunc(slices.Clone(s.voters), isSuspect)
	if len(unsuspected) == 0 {
		return s.voters, nil // a doubtful backup is better than none
	}
	return unsuspected, nil
}

// warning describes the conflict between the members, or returns "" if there is none.
func (s survey) warning(host string) string {
	if !s.conflicts() {
		return ""
	}
	if majority := s.majority(); majority != nil {
		return s.describeConflict(host) + ". The backup contains the data of " + memberNames(majority, host)
	}
	return s.describeConflict(host) + ". No majority of members agrees"
}

func (s survey) describeConflict(host string) string {
	names := lists.Map(s.groups(), func(group []etcd.Progress) string { return memberNames(group, host) })
	return fmt.Sprintf("etcd members have inconsistent data at revision %d: %s", s.revision,
		strings.Join(names, " versus "))
}

func hasMember(members []etcd.Progress, id string) bool {
	return slices.ContainsFunc(members, func(m etcd.Progress) bool { return m.ID == id })
}

func memberNames(members []etcd.Progress, host string) string {
	return strings.Join(lists.Map(members, func(m etcd.Progress) string { return memberName(m, host) }), " and ")
}

// memberName returns a member's address. The local member gets the name of its host instead, because users read the
// message elsewhere, and could take a loopback address for another member.
func memberName(m etcd.Progress, host string) string {
	address, err := url.Parse(m.URL)
	switch {
	case err != nil:
		return m.URL
	case net.ParseIP(address.Hostname()).IsLoopback():
		return host
	}
	return address.Hostname()
}
