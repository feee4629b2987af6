package files_test

import (
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// The content of a file that is not world-readable appears in no observation or change, whatever the desired content
// is.
func TestWhatFewMayReadIsNotShown(t *testing.T) {
	const was = "//nas/share /srv cifs password=tiger 0 0\n/swap none swap sw 0 0\n"
	secret := files.NewFile("/etc/fstab", "new\n")
	secret.Secret = true
	private := files.NewFile("/etc/fstab", "new\n")
	private.Mode = 0o600
	masked := private
	masked.ShowMasked = true
	maskedSecret := masked
	maskedSecret.Secret = true
	for _, c := range []struct {
		name  string
		r     resource.Resource
		mode  fs.FileMode
		shown bool
	}{
		{"everybody", files.NewFile("/etc/fstab", "new\n"), 0o644, true},
		{"root", files.NewFile("/etc/fstab", "new\n"), 0o600, false},
		{"group-readable", files.NewFile("/etc/fstab", "new\n"), 0o640, false},
		{"secret", secret, 0o644, false},
		{"masked", masked, 0o600, false},
		{"masked and world-readable", masked, 0o644, false},
		{"masked and secret", maskedSecret, 0o600, false},
		{"desired mode is private", private, 0o600, false},
		{"fstab", kernel.FstabSwap{}, 0o644, true},
		{"private fstab", kernel.FstabSwap{}, 0o600, false},
		{"block", files.Block{Path: "/etc/fstab", Name: "x", Text: "new"}, 0o644, true},
		{"block in a private file", files.Block{Path: "/etc/fstab", Name: "x", Text: "new"}, 0o640, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := hosttest.New("m", nil).Env(nil)
			if err := env.Files.Write("/etc/fstab", resource.Attributes{Mode: c.mode},
				strings.NewReader(was)); err != nil {
				t.Fatal(err)
			}
			o, err := c.r.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}

			changes := c.r.Diff(o)
			if len(changes) == 0 {
				t.Fatal("nothing changes")
			}
			text := o.Text
			for _, change := range changes {
				text += strings.Join(change.Lines, "\n")
			}

			if shown := strings.Contains(text, "tiger"); shown != c.shown {
				t.Errorf("the content is shown: %t; want %t: %+v, %+v", shown, c.shown, o, changes)
			}
		})
	}
}

// The desired content of a file that is not world-readable is hidden just like its current content.
func TestWhatFewShallReadIsNotShown(t *testing.T) {
	f := files.NewFile("/etc/x", "one\npassword: tiger\n")
	f.Mode = 0o600
	masked := f
	masked.ShowMasked = true
	empty := resource.Observed{State: resource.Present, Values: map[string]string{"type": "file", "mode": "0600",
		"owner": "root:root", "digest": resource.DigestOf(nil)}}
	for _, o := range []resource.Observed{{State: resource.Absent}, empty} {
		if c := f.Diff(o); len(c) != 1 || len(c[0].Lines) > 0 {
			t.Errorf("for %v, the diff is %+v", o, c)
		}
		if c := masked.Diff(o); len(c) != 1 || !slices.Equal(c[0].Lines, []string{"+one", "+password: (not shown)"}) {
			t.Errorf("masked: for %v, the diff is %+v", o, c)
		}
	}
}

const (
	manifestWas = `metadata:
  annotations:
    kubewright.dev/manifest: 1111111111111111
  name: kube-apiserver
spec:
  containers:
  - command:
    - kube-apiserver
    - --audit-log-maxage=30
    - --oidc-client-secret=leopard
    - --v=2
    image: api:1
`
	oidcSecret = "    - --oidc-client-secret=leopard\n"
)

// Manifests are shown as line diffs, with secrets masked, whether they come from the user's flags or from manual edits.
func TestManifestIsShownMasked(t *testing.T) {
	replace := strings.NewReplacer
	plain := strings.Replace(manifestWas, oidcSecret, "", 1)
	for _, c := range []struct {
		name     string
		was, now string
		want     resource.Change
	}{
		{"a flag", plain, replace("maxage=30", "maxage=31", "1111111111111111", "2222222222222222").Replace(plain),
			resource.Change{Lines: []string{"@@ line 7 @@", "   - command:", "     - kube-apiserver",
				"-    - --audit-log-maxage=30", "+    - --audit-log-maxage=31", "     - --v=2", "     image: api:1"}}},
		{"only the digest", plain, replace("1111111111111111", "2222222222222222").Replace(plain),
			resource.Change{Why: "the digest shows that a file the Pod reads at startup has changed",
				Lines: []string{"@@ line 1 @@", " metadata:", "   annotations:",
					"-    kubewright.dev/manifest: 1111111111111111", "+    kubewright.dev/manifest: 2222222222222222",
					"   name: kube-apiserver", " spec:"}}},
		{"secret in a flag", manifestWas, replace("leopard", "tiger", "1111111111111111",
			"2222222222222222").Replace(manifestWas),
			resource.Change{Why: "only values that look like secrets differ; they are hidden"}},
		{"manual edit", plain + "    env:\n    - name: HIDDEN\n      value: tiger\n    # her password is leopard\n", plain,
			resource.Change{Edited: true, Why: "values that look like secrets are hidden and may also differ",
				Lines: []string{"@@ line 10 @@", "     - --v=2", "     image: api:1", "-    env:",
					"-    - name: HIDDEN", "-      value: (not shown)", "-    # her password (not shown)"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := files.NewFile("/etc/kubernetes/manifests/kube-apiserver.yaml", c.now)
			f.Mode = 0o600
			f.ShowMasked = true
			f.Disturbs = true
			env := hosttest.New("m", nil).Env(nil)
			if err := env.Files.Write(f.Path, resource.Attributes{Mode: 0o600}, strings.NewReader(c.was)); err != nil {
				t.Fatal(err)
			}

			o, err := f.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			got := f.Diff(o)
			if all := fmt.Sprint(o, got); strings.Contains(all, "tiger") || strings.Contains(all, "leopard") {
				t.Errorf("a secret is shown: %s", all)
			}

			c.want.What = "content"
			c.want.Disturbs = true
			if !reflect.DeepEqual(got, []resource.Change{c.want}) {
				t.Errorf("got diff %+v\nwant %+v", got, c.want)
			}
		})
	}
}
