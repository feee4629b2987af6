package access

import (
	"encoding/json"
	"slices"
	"testing"
	"time"
)

func noon() time.Time { return time.Date(2027, 1, 8, 12, 0, 0, 0, time.UTC) }

func editor() Credential {
	return Credential{ID: "0123456789abcdef", User: "jane", Role: "edit", CA: "sha256:a",
		Issued: noon().Add(-time.Hour), Expires: noon().Add(time.Hour)}
}

func TestOutdatedCopyCannotUndoRevocation(t *testing.T) {
	valid := []Credential{editor()}
	revoked := []Credential{editor().Revoke("admin", noon())}
	for _, merged := range [][]Credential{Merge(valid, revoked), Merge(revoked, valid)} {
		if len(merged) != 1 || !merged[0].IsRevoked() {
			t.Errorf("Merge() = %+v; want one revoked credential", merged)
		}
	}
}

func TestStatesAndObsoleteBindings(t *testing.T) {
	valid := []Credential{editor()}
	revoked := []Credential{editor().Revoke("admin", noon())}
	expired := editor()
	expired.Expires = noon().Add(-time.Second)
	binding := func(record *Credential) []Binding { return []Binding{{ID: editor().ID, Record: record}} }

	const unlisted State = ""
	for name, c := range map[string]struct {
		Observation
		state    State
		obsolete bool
	}{
		"valid":             {Observation{Records: valid, Bindings: binding(nil)}, Active, false},
		"binding deleted":   {Observation{Records: valid}, Unbound, false},
		"revoked":           {Observation{Records: revoked}, Revoked, false},
		"restored":          {Observation{Records: revoked, Bindings: binding(new(editor()))}, Revoking, true},
		"expired":           {Observation{Records: []Credential{expired}, Bindings: binding(nil)}, unlisted, true},
		"record lost":       {Observation{Bindings: binding(new(editor()))}, Active, false},
		"lost and expired":  {Observation{Bindings: binding(&expired)}, unlisted, true},
		"edited annotation": {Observation{Records: valid, Bindings: binding(&expired)}, Active, false},
		"foreign binding":   {Observation{Bindings: binding(nil)}, unlisted, false},
		"CA retired":        {Observation{Records: valid, RetiredCAs: []string{"sha256:a"}}, Rotated, false},
	} {
		c.Now = noon()
		c.BindingsKnown = true
		state := unlisted
		if list := c.List(); len(list) > 0 {
			state = list[0].State
		}
		obsolete := len(Obsolete(c.Records, c.Bindings, c.Now)) > 0
		if state != c.state || obsolete != c.obsolete {
			t.Errorf("%s: state %q, obsolete %t; want %q, %t", name, state, obsolete, c.state, c.obsolete)
		}
	}
}

func FuzzParse(f *testing.F) {
	seed, _ := json.Marshal(File{Credentials: []Credential{editor()}})
	f.Add(seed)
	f.Add([]byte(`{"credentials":[{"id":"../x","expires":"2027-01-01T00:00:00Z"}]}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		credentials, _ := Parse(content)
		if slices.ContainsFunc(credentials, func(c Credential) bool { return !isID(c.ID) }) {
			t.Errorf("Parse(%q) accepts an invalid ID", content)
		}
	})
}
