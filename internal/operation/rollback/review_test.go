package rollback

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/history"
)

func TestRollbackUploadsOnlyNamedOrRecordedFiles(t *testing.T) {
	const (
		public   = "files: [{source: a.txt, path: /etc/a}]\n"
		private  = "files: [{source: a.txt, path: /etc/a, mode: '0600'}]\n"
		login    = "ssh: {key: a.txt}\n"
		proxy    = "runtime: {proxy: {url: 'http://proxy.test', credentials: {username: a, passwordFile: a.txt}}}\n"
		suffixes = "decryption: {command: [cat], suffixes: [.txt]}\n"
		sops     = "password: ENC[AES256_GCM,data:x]\n"
		review   = `needs your review, because the local cluster file does not name "a.txt"`
	)
	for name, c := range map[string]struct {
		stored, local, content string
		recorded               bool
		want                   string
	}{
		"named":                       {stored: private, local: private},
		"recorded":                    {stored: public, recorded: true},
		"not recorded":                {stored: public, want: review},
		"private":                     {stored: private, recorded: true, want: review},
		"encrypted with SOPS":         {stored: public, content: sops, recorded: true, want: review},
		"encrypted by its suffix":     {stored: public + suffixes, local: suffixes, recorded: true, want: review},
		"the local SSH key":           {stored: private, local: login, want: review},
		"also the stored SSH key":     {stored: login + proxy, want: review},
		"an SSH key that is not used": {stored: login},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "a.txt"), []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		r := &Target{Spec: parse(t, c.stored), Latest: parse(t, c.local), Inputs: &history.Inputs{}}
		if c.recorded {
			r.Inputs.Files = fileDigests(r.Spec, dir)
		}

		err := r.CheckFile(r.Latest, dir)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: from %q to %q: got %v, want %q", name, c.local, c.stored, err, c.want)
		}
	}
}
