package build

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Help texts in the formats of kube-apiserver, kube-proxy and etcd.
const (
	kubernetesHelp = `The Kubernetes API server validates and configures data

Usage:
  kube-apiserver [flags]

Generic flags:

      --advertise-address ip                 The IP address. If blank, the --bind-address will be used.
      --external-hostname string             The hostname to use. (default "x")
      --feature-gates colonSeparatedMultimapStringString   Comma-separated list, for example: --feature-gates 'a:b=true'
                                             kube:APIServerIdentity=true|false (BETA - default=true)
            AllAlpha=true|false (ALPHA - default=false), or AllAlpha=true|false (BETA - default=true)
      --goaway-chance float                  To prevent clients.
                                             Zero disables it (default 0.5)
      --admission-control strings            Admission is divided. (default [a,b]) (DEPRECATED: Use
                                             --enable-admission instead.)
      --allow-privileged                     If true, allow privileged containers. [default=false]
      --kubeconfig string                    DEPRECATED: path to a file.

Logs flags:

  -v, --v Level                              number for the log level verbosity
      --vmodule pattern=N,...                comma-separated list
      --dry[="all"]                          It has (default values) in its text
`
	etcdHelp = `Usage:

  etcd --version
    Show the version of etcd.

Member:
  --name 'default'
    Human-readable name for this member.
  --max-snapshots '5'
    Maximum number (0 is unlimited). Deprecated in v3.6 and will be decommissioned in v3.8.
  --memory-mlock
    Enable to enforce etcd pages to stay in RAM.
  --auth-token-ttl 300
    Time (in seconds) of the auth-token-ttl.
  --feature-gates ''
    A set of key=value pairs. Options are:
    AllBeta=true|false (BETA - default=false)
`
)

func TestFlagsIn(t *testing.T) {
	for help, want := range map[string]map[string]bundle.Flag{
		kubernetesHelp: {
			"advertise-address": {Type: "ip"}, "external-hostname": {Type: "string", Default: "x"},
			"feature-gates":     {Type: "colonSeparatedMultimapStringString"},
			"goaway-chance":     {Type: "float", Default: "0.5"},
			"admission-control": {Type: "strings", Default: "[a,b]", Deprecated: "Use --enable-admission instead."},
			"allow-privileged":  {}, "kubeconfig": {Type: "string", Deprecated: "path to a file."},
			"v": {Type: "Level"}, "vmodule": {Type: "pattern=N,..."}, "dry": {},
		},
		etcdHelp: {
			"version": {}, "name": {Default: "default"}, "memory-mlock": {}, "auth-token-ttl": {Default: "300"},
			"feature-gates": {},
			"max-snapshots": {Default: "5", Deprecated: "Deprecated in v3.6 and will be decommissioned in v3.8."},
		},
	} {
		got := parseFlags(help)
		for _, name := range slices.Sorted(maps.Keys(want)) {
			if f, found := got[name]; !found || f != want[name] {
				t.Errorf("--%s is %+v (found: %t), want %+v", name, f, found, want[name])
			}
			delete(got, name)
		}
		if len(got) > 0 {
			t.Errorf("unexpected flags: %+v", got)
		}
	}
}

func TestGatesIn(t *testing.T) {
	got := parseGates(kubernetesHelp + etcdHelp)
	want := map[string]bundle.Gate{
		"APIServerIdentity": {Stage: "BETA", Default: true}, "AllAlpha": {Stage: "ALPHA"}, "AllBeta": {Stage: "BETA"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the gates are %+v, want %+v", got, want)
	}
}

// Every binary in queriedBinaries is built in every release, and its component has a query program in ask/.
func TestAsked(t *testing.T) {
	const distro = "../../../distro"
	releases, err := Releases(distro)
	if err != nil || len(releases) == 0 {
		t.Fatalf("Releases(%q) = %d releases, %v; want at least one", distro, len(releases), err)
	}

	for _, r := range releases {
		for name, binaries := range queriedBinaries {
			c, err := readComponent(distro, name, r)
			if err != nil {
				t.Fatal(err)
			}
			var built []string
			for _, p := range c.Programs {
				built = append(append(built, p.Name), p.commands()...)
			}

			for _, p := range binaries {
				if !slices.Contains(built, p) {
					t.Errorf("%s, component %s: no program named %s", r.Kubernetes, name, p)
				}
			}

			if _, err := ask.ReadFile("ask/" + name + ".go"); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestMarking(t *testing.T) {
	const source = `fs.MarkDeprecated("port", "use \"x\"")
	_ = fs.MarkDeprecated("count",
		"it goes")
	fs.MarkDeprecated("old", why); fs.MarkHidden("secret")`
	var got []string
	for _, m := range markHiddenCall.FindAllStringSubmatch(source, -1) {
		got = append(got, m[1]+": "+m[2])
	}
	if want := []string{`port: use \"x\"`, "count: it goes", "old: ", "secret: "}; !slices.Equal(got, want) {
		t.Errorf("hidden flags are %q, want %q", got, want)
	}
}
