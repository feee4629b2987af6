package rotation

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// recorded is a format 1 record in the stage Issued, with placeholders for the keys.
const recorded = `{"format": 1, "serial": 5,
"keys": {"encryption": {"generation": 2, "from": 1, "stage": "issued", "since": {"made": "2026-12-24T00:00:00Z"}},
"service-accounts": {"generation": 2, "from": 1, "stage": "issued", "since": {}, "old": "old.pub\n", "new": "new.pub\n"}},
"secrets": {"service-accounts": {"old": "old.key", "new": "new.key"}, "encryption": {
"old": "resources: [{resources: [secrets], providers: [{old: {}}]}]",
"new": "resources: [{resources: [secrets], providers: [{new: {}}]}]"}}}`

func TestRestoredReadsButNeverTrustsOldKeys(t *testing.T) {
	r, err := Parse([]byte(recorded))
	is := func(public, providers string) map[string][]byte {
		t.Helper()
		files, errFiles := r.Contents()
		reads := regexp.MustCompile(`old|new`).FindAllString(string(files[EncryptionConfig]), -1)
		if err != nil || errFiles != nil || string(files[ServiceAccountKey]) != "new.key" ||
			string(files[ServiceAccountPublic]) != public || strings.Join(reads, " ") != providers {
			t.Fatalf("Contents() = %s, %v (earlier error: %v); want the key new.key, public keys %q and providers %q",
				files, errFiles, err, public, providers)
		}
		return files
	}

	backup := is("new.pub\nold.pub\n", "new old")
	r, err = r.Advance([]Move{{Name: Encryption, From: Issued, To: Retiring},
		{Name: ServiceAccounts, From: Issued, To: Retiring}}, Wanted{}, nil, time.Now())
	is("new.pub\n", "new")
	for range 2 { // a restore may be repeated
		r, err = r.Restored(backup, time.Now())
		is("new.pub\n", "new old")
	}
}

func TestParseRefuses(t *testing.T) {
	for content, says := range map[string]string{
		"": "corrupt", "{}": "corrupt", recorded[:len(recorded)-9]: "corrupt", `{"format": 3}`: "later release",
		strings.Replace(recorded, "issued", "lost", 1): "corrupt",
	} {
		if _, err := Parse([]byte(content)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("Parse(%.20q) = %v; want an error with %q", content, err, says)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(recorded))
	f.Fuzz(func(t *testing.T, content []byte) {
		r, err := Parse(content)
		if err != nil {
			return
		}
		for _, name := range Names() {
			if m, moves := r.Next(name, WantedKey{}, false); moves {
				next, err := r.Advance([]Move{m}, Wanted{}, nil, time.Now())
				if err == nil && next.Key(name).Stage != m.To {
					t.Errorf("move %+v resulted in stage %s", m, next.Key(name).Stage)
				}
			}
		}
	})
}
