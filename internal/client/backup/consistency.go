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
	// reachable lists the members that answered, and unreachable counts the servers that did not.
	reachable   []etcd.Progress
	unreachable int
	// hashes holds the hashes of the members' data at revision, by member ID. A member that has restarted has none.
	hashes   map[string]etcd.Hash
	revision int64
}

// surveyMembers queries the members and their data hashes. Missing hashes must not prevent a backup, so it never fails.
func (h Host) surveyMembers(ctx context.Context, config *tls.Config) survey {
	reachable, unreachable := h.Etcd.members(ctx, config)
	s := survey{reachable: reachable, unreachable: len(unreachable), hashes: map[string]etcd.Hash{}}
	voters := votersWithLeader(reachable)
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
	for _, m := range s.reachable {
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

// majority returns the members with equal hashes that are a majority of those with a hash, or nil if there are none.
func (s survey) majority() []etcd.Progress {
	for _, group := range s.groups() {
		if len(group) >= quorum.Majority(len(s.hashes)) {
			return group
		}
	}
	return nil
}

// differing returns the IDs of the members whose data may be corrupt: in a conflict, those outside the majority.
func (s survey) differing() []string {
	if !s.conflicts() {
		return nil
	}

	majority := s.majority()
	var ids []string
	for _, m := range slices.Concat(s.groups()...) {
		if !hasMember(majority, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// clears reports whether the survey proves that the cluster no longer has corrupt data in the member with this ID.
func (s survey) clears(id string) bool {
	everyServerAnswered := len(s.reachable) > 0 && s.unreachable == 0
	hasLeft := everyServerAnswered && !hasMember(s.reachable, id)
	isAlone := everyServerAnswered && len(s.reachable) == 1 // no comparison will ever be possible
	if hasLeft || isAlone {
		return true
	}

	// A majority of the members with a hash would not do, because it can consist of corrupt members.
	majority := s.majority()
	return hasMember(majority, id) && len(majority) >= quorum.Majority(len(s.reachable)+s.unreachable)
}

// trusted returns the members that a snapshot may be taken from, given the IDs of the members that earlier backups
// found to differ. It fails if members differ now, and no majority agrees. The argument host is the name of this host.
func (s survey) trusted(host string, suspects []string) ([]etcd.Progress, error) {
	if s.conflicts() {
		majority := s.majority()
		if majority == nil {
			return nil, errors.New(s.describeConflict(host) +
				". No backup was taken, because no majority of members agrees. " + manual.SeeInconsistentEtcd)
		}
		return majority, nil
	}

	voters := votersWithLeader(s.reachable)
	isSuspect := func(m etcd.Progress) bool { return slices.Contains(suspects, m.ID) && !s.clears(m.ID) }
	unsuspected := slices.DeleteFunc(slices.Clone(voters), isSuspect)
	isCompared := func(m etcd.Progress) bool {
		_, hasHash := s.hashes[m.ID]
		return hasHash && len(s.hashes) >= 2
	}
	compared := slices.DeleteFunc(slices.Clone(unsuspected), func(m etcd.Progress) bool { return !isCompared(m) })

	switch {
	case len(compared) > 0:
		return compared, nil
	case len(unsuspected) > 0:
		return unsuspected, nil
	}
	return voters, nil // a restore may have repaired them, and a doubtful backup is better than none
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
