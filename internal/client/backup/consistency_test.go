package backup

import (
	"fmt"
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
//	n        replaced by the new member 9, which has no hash yet
func surveyOf(members string) survey {
	s := survey{hashes: map[string]etcd.Hash{}, revision: 7}
	for i, state := range members {
		m := etcd.Progress{ID: fmt.Sprint(i + 1), Leader: "2", URL: fmt.Sprintf("https://192.0.2.%d:2379", i+1)}
		if i == 0 {
			m.URL = "https://127.0.0.1:2379"
		}

		switch state {
		case '-':
			s.unreachable++
			continue
		case 'n':
			m.ID = "9"
		case 'z':
			s.hashes[m.ID] = etcd.Hash{Of: uint32(state), Compacted: 9}
		case 'a', 'b', 'c':
			s.hashes[m.ID] = etcd.Hash{Of: uint32(state), Compacted: 5}
		}
		s.reachable = append(s.reachable, m)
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
		{"one has forgotten more", "aaz", "", "123"},
		{"one differs", "aba", "", "13"},
		{"two of two differ", "ab", "", ""},
		{"all differ", "abc", "", ""},
		{"one has restarted", "?aa", "", "23"},
		{"nothing to compare", "a??", "", "123"},
		{"all have restarted, and one differed before", "???", "1", "23"},
		{"the member that differed agrees now", "aaa", "1", "123"},
		{"all differed before", "???", "123", "123"},
	} {
		trusted, err := surveyOf(c.members).trusted("m1", strings.Split(c.suspects, ""))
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
		{"the cluster was restored", []string{"abc", "???", "aaa"}, ""},
		{"one member is left", []string{"ab", "?"}, ""},
	} {
		var r Record
		for _, members := range c.backups {
			r.addBackup("m1", Run{}, surveyOf(members))
		}
		if got := strings.Join(r.Suspects, ""); got != c.want || (r.Taken.Warning == "") != (c.want == "") {
			t.Errorf("%s: suspects %q, warning %q; want suspects %q, and a warning only with suspects", c.name, got,
				r.Taken.Warning, c.want)
		}
	}
}
