package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/base/limited"
)

func actionAt(second int, kind Kind, result Result) Action {
	return Action{Kind: kind, Run: Run{ID: fmt.Sprint(second), Time: time.Unix(int64(second), 0).UTC()}, Result: result}
}

func TestMergeSortsActionsAndPrefersResults(t *testing.T) {
	a := Actions{actionAt(1, Exec, Unfinished), actionAt(3, Reboot, Failed)}
	b := Actions{actionAt(1, Exec, Succeeded), actionAt(2, Exec, Unfinished), actionAt(3, Reboot, Unfinished)}
	want := Actions{actionAt(1, Exec, Succeeded), actionAt(2, Exec, Unfinished), actionAt(3, Reboot, Failed)}
	for _, got := range []Actions{a.Merge(b), b.Merge(a)} {
		if !slices.Equal(got, want) {
			t.Errorf("Merge = %v; want %v", got, want)
		}
	}
}

func TestActionsDisplaceOnlyTheirOwnKind(t *testing.T) {
	var execs Actions
	for i := range MaxActions + 1 {
		execs = append(execs, actionAt(1+i, Exec, Succeeded))
	}
	issued := Actions{actionAt(0, CredentialIssued, Succeeded)}
	if got := issued.Merge(execs); !slices.Equal(got, slices.Concat(issued, execs[1:])) {
		t.Errorf("Merge keeps %d actions, starting with %v; want all but the oldest exec", len(got), got[:2])
	}
}

// A longer file could be neither read by an agent nor included in a backup.
func TestFullListOfActionsFitsItsFile(t *testing.T) {
	run := Run{ID: "20270104-091200-abcdef", User: strings.Repeat("u", 32), Workstation: strings.Repeat("w", 64),
		Time: time.Now(), Kubewright: "v0.1.1-0.20270104091200-0123456789ab+dirty"}
	for _, character := range []string{`"`, "<", "é"} {
		action := NewAction(run, CredentialRevoked, strings.Repeat(character, 2*MaxDescription))
		if len(action.Command) > MaxDescription || !utf8.ValidString(action.Command) {
			t.Errorf("the description is %q; want at most %d bytes of UTF-8", action.Command, MaxDescription)
		}
		content, err := Actions{action}.Encode()
		if size := len(content) * MaxActions * (len(Kinds()) - 1); err != nil || size > int(limited.Settings) {
			t.Errorf("a full list of %q has %d bytes, %v; want at most %s", character, size, err, limited.Settings)
		}
	}
}

func FuzzParseActions(f *testing.F) {
	f.Add([]byte(`{"format":1,"actions":[{"kind":"exec","run":"1","time":"2027-01-04T09:12:00Z","result":"failed"}]}`))
	f.Add([]byte(`{"format":2,"actions":7}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		actions, err := ParseActions(content)
		if err != nil {
			return
		}
		encoded, err := actions.Encode()
		if err != nil {
			return // time.Time decodes some zones that it cannot encode
		}
		if again, err := ParseActions(encoded); err != nil || len(again) != len(actions) {
			t.Errorf("ParseActions(%q) = %v, %v; want %v", encoded, again, err, actions)
		}
	})
}
