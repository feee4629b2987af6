package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/config/kubeconfig"
)

func TestKubeconfigUsage(t *testing.T) {
	for args, want := range map[string]string{
		"--ttl 5m": "at least 10m", "--group system:masters": "use kubeadm:cluster-admins",
		"--user=": "must not be empty", "--server http://x": "https://HOST:PORT",
		"-o x --merge":                                   "merge out",
		"-o json":                                        "write --out ./json",
		"--user jane":                                    "needs --role or --group",
		"--user jane --role=":                            "--role must not be empty",
		"--role edit --namespace=":                       "the name of one namespace",
		"--role edit -n a,b":                             "repeat the flag",
		"--role clusterrole/edit":                        "the name of one role",
		"--namespace shop":                               "needs --role",
		"--role edit --group staff":                      "cannot be combined",
		"--user system:kube-proxy --role view":           "choose another name",
		"--user a\x1bb --role view":                      "printable text",
		"--group kubewright:credential:0123456789abcdef": "belongs to another credential",
		"--user jane --role edit -n shop":                "no such file",
	} {
		root := newRoot(dependencies{})
		root.SetArgs(append([]string{"kubeconfig", "there-is-none.yaml"}, strings.Fields(args)...))
		if err := root.Execute(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func testCA(t *testing.T) []byte {
	t.Helper()
	a, err := pki.NewCA("kubernetes", pki.ECDSAP256, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a.Certificate
}

func TestMergeKubeconfig(t *testing.T) {
	dir := t.TempDir()
	const theirs = `apiVersion: v1
kind: Config
preferences: {}
current-context: other
clusters: [{name: other, cluster: {server: "https://other:6443"}}]
users: [{name: me, user: {token: abc}}]
contexts: [{name: other, context: {cluster: other, user: me, namespace: mine}}]
`
	real := filepath.Join(dir, "real")
	link := filepath.Join(dir, "config")
	if err := os.WriteFile(real, []byte(theirs), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(real, link); err != nil {
		t.Fatal(err)
	}

	t.Setenv("KUBECONFIG", link)
	c := &cobra.Command{}
	var out, said bytes.Buffer
	c.SetOut(&out)
	c.SetErr(&said)
	k := kubeconfigFlags{merge: true, ttl: time.Hour}
	ca := testCA(t)

	// Merge twice: the second merge replaces the first.
	for _, server := range []string{"https://10.0.0.11:6443", "https://10.0.0.12:6443"} {
		if err := k.write(c, kubeconfig.New("prod", "jane", server, ca, []byte("c"), []byte("k"))); err != nil {
			t.Fatal(err)
		}
	}

	if i, err := os.Lstat(link); err != nil || i.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the symlink was replaced: %v, %v", i, err)
	}
	if i, err := os.Stat(real); err != nil || i.Mode().Perm() != 0o600 {
		t.Errorf("file mode is %v, %v", i.Mode(), err)
	}
	got, err := clientcmd.LoadFromFile(real)
	if err != nil {
		t.Fatal(err)
	}

	if got.CurrentContext != "jane@prod" || got.Contexts["jane@prod"].Cluster != "prod" ||
		got.Clusters["prod"].Server != "https://10.0.0.12:6443" ||
		string(got.AuthInfos["jane@prod"].ClientKeyData) != "k" {
		t.Errorf("merged kubeconfig is %+v", got)
	}
	if got.AuthInfos["me"].Token != "abc" || got.Clusters["other"].Server != "https://other:6443" ||
		got.Contexts["other"].Namespace != "mine" {
		t.Errorf("existing entries were changed: %+v", got)
	}
	if out.Len() > 0 || !strings.Contains(said.String(), "kubectl get nodes") {
		t.Errorf("stdout %q, stderr %q", &out, &said)
	}

	// Neither a different cluster with the same name nor an unparsable file is overwritten.
	if err := k.write(c, kubeconfig.New("prod", "jane", "https://x:6443", testCA(t), nil, nil)); err == nil ||
		!strings.Contains(err.Error(), "a different cluster named prod already exists, at https://10.0.0.12:6443") {
		t.Errorf("merging over a different cluster: %v", err)
	}
	if err := os.WriteFile(real, []byte("a: ["), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := k.write(c, kubeconfig.New("prod", "jane", "https://x:6443", ca, nil, nil)); err == nil ||
		!strings.Contains(err.Error(), "cannot merge into") {
		t.Errorf("merging into an invalid kubeconfig: %v", err)
	}

	// A missing kubeconfig is created.
	fresh := filepath.Join(dir, "home", ".kube", "config")
	t.Setenv("KUBECONFIG", fresh)
	if err := k.write(c, kubeconfig.New("prod", "jane", "https://x:6443", ca, nil, nil)); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(fresh); err != nil {
		t.Error(err)
	}
}

func TestKubeconfigToStandardOutput(t *testing.T) {
	c := &cobra.Command{}
	var out bytes.Buffer
	c.SetOut(&out)
	if err := (&kubeconfigFlags{}).write(c, kubeconfig.New("prod", "jane", "https://x:6443", testCA(t), []byte("c"),
		[]byte("k"))); err != nil {
		t.Fatal(err)
	}
	got, err := clientcmd.Load(out.Bytes())
	if err != nil || got.CurrentContext != "jane@prod" {
		t.Errorf("loading the printed kubeconfig = %+v, %v; want the current context jane@prod", got, err)
	}
}

func TestANameWithoutAddressesDoesNotResolve(t *testing.T) {
	// No name server is queried for these (RFC 7686).
	for host, want := range map[string]bool{"127.0.0.1": true, "alias.onion": false} {
		if got := resolves(t.Context(), host); got != want {
			t.Errorf("resolves(%q) = %t; want %t", host, got, want)
		}
	}
}

func TestKubeconfigGrantsOnlyWhatIsAskedFor(t *testing.T) {
	for _, c := range []struct {
		flags        kubeconfigFlags
		rights, test string
	}{
		{kubeconfigFlags{}, "cluster-admin in the whole cluster", "get nodes"},
		{kubeconfigFlags{role: "view"}, "view in the whole cluster", "auth can-i --list"},
		{kubeconfigFlags{role: "cluster-admin", namespaces: []string{"a", "b", "a"}}, "cluster-admin in a, b",
			"auth can-i --list"},
		{kubeconfigFlags{groups: []string{"staff"}}, "group staff", "auth can-i --list"},
		{kubeconfigFlags{groups: []string{adminsGroup}}, "group " + adminsGroup, "get nodes"},
	} {
		rights := c.flags.newCredential().Rights()
		if test := c.flags.testCommand(); rights != c.rights || test != c.test {
			t.Errorf("%+v grants %q and suggests %q; want %q and %q", c.flags, rights, test, c.rights, c.test)
		}
	}
}
