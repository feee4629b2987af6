package backup

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/etcd"
)

// surveyOf returns a survey of the members 1, 2, 3 and so on, of which the first is local. Each has one letter:
//
//	a, b, c  its hash
//	z        a hash that is not comparable with those
//	?        no hash, as after a restart
//	-        unreachable
//	n        replaced by a new member, which has no hash yet
func surveyOf(members string) survey {
	s := survey{hashes: map[string]etcd.Hash{}, revision: 7}
	for i, state := range members {
		m := etcd.Progress{ID: fmt.Sprint(i + 1), Leader: "2", URL: fmt.Sprintf("https://192.0.2.%d:2379", i+1)}
		if i == 0 {
			m.URL = "https://127.0.0.1:2379"
		}

		if state == 'n' {
			m.ID = "n" + m.ID
		}
		s.roster = append(s.roster, etcd.Member{ID: m.ID})

		switch state {
		case '-':
			continue
		case 'z':
			s.hashes[m.ID] = etcd.Hash{Of: uint32(state), Compacted: 9}
		case 'a', 'b', 'c':
			s.hashes[m.ID] = etcd.Hash{Of: uint32(state), Compacted: 5}
		}
		s.voters = append(s.voters, m)
	}
	return s
}

func TestConflictNamesTheMembers(t *testing.T) {
	const start = "etcd members have inconsistent data at revision 7: "
	for members, want := range map[string]string{
		"aaa": "",
		"aaz": "",
		"aba": start + "m1 and 192.0.2.3 versus 192.0.2.2. The backup contains the data of m1 and 192.0.2.3",
		"ab?": start + "m1 versus 192.0.2.2. No majority of members agrees",
	} {
		if got := surveyOf(members).warning("m1"); got != want {
			t.Errorf("members %s: warning() = %q; want %q", members, got, want)
		}
	}

	ipv6 := []etcd.Progress{{URL: "https://[::1]:2379"}, {URL: "https://[2001:db8::3]:2379"}}
	if got, want := memberNames(ipv6, "m1"), "m1 and 2001:db8::3"; got != want {
		t.Errorf("memberNames() = %q; want %q", got, want)
	}
}

func TestSnapshotsAvoidMembersThatDiffer(t *testing.T) {
	for _, c := range []struct {
		name, members, suspects string
		want                    string // the trusted members, or none if no backup may be taken
	}{
		{"all agree", "aaa", "", "123"},
		{"one has forgotten more", "aaz", "", "12"},
		{"one differs", "aba", "", "13"},
		{"two of two differ", "ab", "", ""},
		{"all differ", "abc", "", ""},
		{"two of five agree", "bba??", "12", ""},
		{"one has restarted", "?aa", "", "23"},
		{"nothing to compare", "a??", "", "123"},
		{"all have restarted, and one differed before", "???", "1", "23"},
		{"the member that differed agrees now", "aaa", "1", "123"},
		{"all differed before", "???", "123", "123"},
	} {
		suspects := map[string]string{}
		for id := range strings.SplitSeq(c.suspects, "") {
			suspects[id] = "m" + id
		}
		trusted, err := surveyOf(c.members).trusted("m1", suspects)
		got := strings.Join(lists.Map(trusted, func(m etcd.Progress) string { return m.ID }), "")
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: trusted() = %q, %v; want %q", c.name, got, err, c.want)
		}
		if err != nil {
			wantText(t, c.name, err.Error(), "No backup was taken, because no majority of members agrees")
		}
	}
}

func TestDifferenceIsReportedUntilItIsDisproved(t *testing.T) {
	for _, c := range []struct {
		name    string
		backups []string // the members as each backup finds them
		want    string   // the suspects after the last
	}{
		{"no difference", []string{"aaa", "?aa", "-aa"}, ""},
		{"the member still differs", []string{"baa", "baa"}, "1"},
		{"the member has restarted", []string{"baa", "?aa"}, "1"},
		{"the member is down", []string{"baa", "-aa"}, "1"},
		{"its hash is not comparable", []string{"baa", "zaa"}, "1"},
		{"the others have restarted", []string{"baa", "b??"}, "1"},
		{"the next backup fails early", []string{"baa", ""}, "1"},
		{"another member differs too", []string{"baaaa", "?baaa"}, "12"},
		{"only the members that differed are compared", []string{"bbaaa", "bb?--"}, "12"},
		{"no majority, and then no hashes", []string{"abc", "???"}, "123"},
		{"a third member breaks the tie", []string{"ba?", "baa"}, "1"},
		{"the member agrees again", []string{"baa", "?aa", "aa?"}, ""},
		{"the member was replaced", []string{"baa", "n??"}, ""},
		{"the member was replaced, and another is down", []string{"baa", "n-?"}, ""},
		{"the cluster was restored", []string{"abc", "nnn"}, ""},
		{"only the member that differed is left", []string{"baa", "?"}, "1"},
	} {
		var r Record
		for _, members := range c.backups {
			r.addBackup("m1", Run{}, surveyOf(members))
		}
		got := strings.Join(slices.Sorted(maps.Keys(r.Suspects)), "")
		if got != c.want || (r.Taken.Warning == "") != (c.want == "") {
			t.Errorf("%s: suspects %q, warning %q; want suspects %q, and a warning only with suspects", c.name, got,
				r.Taken.Warning, c.want)
		}
	}
}

func TestLastingWarningNamesTheRemainingSuspects(t *testing.T) {
	var r Record
	for _, members := range []string{"?ab", "aa-"} {
		r.addBackup("m1", Run{}, surveyOf(members))
	}
	want := "etcd members have inconsistent data, according to an earlier backup. " +
		"No majority has since confirmed the data of 192.0.2.3"
	if r.Taken.Warning != want {
		t.Errorf("the warning is %q; want %q", r.Taken.Warning, want)
	}
}
