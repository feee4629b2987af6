package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// bundleOptions passes arguments to the real command line parser, and returns the command and the options that it would
// run with.
func bundleOptions(t *testing.T, args ...string) (got string, err error) {
	t.Helper()
	root := newRoot(dependencies{})
	c, _, err := root.Find(args)
	if err != nil {
		t.Fatal(err)
	}

	c.RunE = func(c *cobra.Command, _ []string) error {
		got = strings.Join([]string{c.Name(), c.Flag("kubernetes").Value.String(), c.Flag("with").Value.String(),
			c.Flag("store").Value.String()}, " ")
		return nil
	}
	root.SetArgs(args)
	err = root.Execute()
	return got, err
}

// shellArguments returns the arguments of a command line as a shell splits them.
func shellArguments(t *testing.T, command string) []string {
	t.Helper()
	out, err := exec.Command("sh", "-c", `printf '%s\n' `+command).Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")[1:]
}

func writeOneHostFile(t *testing.T, more string) {
	t.Helper()
	if err := os.WriteFile("cluster.yaml", []byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\n"+
		"hosts:\n- {name: c1, address: 192.0.2.1, roles: [control-plane]}\n"+more), 0o600); err != nil {
		t.Fatal(err)
	}
}

// The command that plan and apply print for a missing bundle has the same effect as --file. The store is empty, so no
// host is contacted.
func TestMissingBundleCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	printed := regexp.MustCompile(`"(kubewright bundle .*?)"`)
	for more, want := range map[string]string{
		"": "pull  []",
		"kubernetesVersion: v1.36.8\nnetwork: {plugin: calico}\n": "pull v1.36.8 [calico]",
		"kubernetesVersion: v1.37.3\nnetwork: {plugin: calico}\n" +
			"runtime: {name: cri-o}\n": "build v1.37.3 [calico,cri-o]",
		"- {name: w1, address: 192.0.2.2, roles: [worker], runtime: {name: docker}}\n": "build  [docker]",
	} {
		writeOneHostFile(t, more)
		for _, store := range []string{bundle.DefaultDir(), filepath.Join(t.TempDir(), "Ann's $store")} {
			for _, command := range [][]string{{"plan"}, {"apply", "--yes"}} {
				_, err := runCLI(append(command, "--store", store)...)
				if err == nil || !printed.MatchString(err.Error()) {
					t.Fatalf("%s with %q returned %v; want an error that matches %s", command, more, err, printed)
				}
				args := shellArguments(t, printed.FindStringSubmatch(err.Error())[1])
				for _, args := range [][]string{args, {"bundle", args[1], "-f", "cluster.yaml", "--store", store}} {
					if got, err := bundleOptions(t, args...); err != nil || got != want+" "+store {
						t.Errorf("%q: got %q, %v; want %q", args, got, err, want+" "+store)
					}
				}
			}
		}
	}
}

func TestRequestIsAValidCommand(t *testing.T) {
	for verb, build := range map[string]bool{"pull": false, "build": true} {
		r := bundle.Request{Kubernetes: "v1.37.3", Platform: "linux/arm64", With: []string{"calico", "registry"},
			Store: "/a b", Build: build}
		got, err := bundleOptions(t, shellArguments(t, r.Command())...)
		if want := verb + " v1.37.3 [calico,registry] /a b"; err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", r, got, err, want)
		}
	}
}

func TestBundleFileFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	writeOneHostFile(t, "kubernetesVersion: v1.36.8\nnetwork: {plugin: calico}\n")
	for flags, want := range map[string]string{
		"":                         "pull v1.36.8 [calico] s",
		"--kubernetes v1.37.3":     "pull v1.37.3 [calico] s",
		"--file=":                  "pull  [] s",
		"--file= --without calico": "pull  [] s",
		"--without calico":         "pass --file= to ignore",
		"--file cluster.yaml --kubernetes v1.37.3 --with registry": "pull v1.37.3 [registry,calico] s",
		"--file cluster.yaml --without calico":                     "the cluster file needs calico",
		"--file none.yaml":                                         "none.yaml: no such file",
	} {
		got, err := bundleOptions(t, strings.Fields("bundle pull --store s "+flags)...)
		if got != want && (exitCode(err) != exitUsage || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %q, %v; want %q", flags, got, err, want)
		}
	}
}

// Each command fails before it downloads anything.
func TestVersionsReachTheBundleCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	writeOneHostFile(t, "kubernetesVersion: v1.37.3\nversions: {etcd: 3.6.18}\n")

	for command, want := range map[string]string{
		"plan":                                  "pull --kubernetes v1.37.3 --versions etcd=v3.6.18",
		"bundle build -f cluster.yaml":          "versions.etcd: v3.6.18 is older than",
		"bundle build --versions runc=v1.99.0":  "a different minor version",
		"bundle pull --versions calico=v3.28.9": "cannot choose a version of calico",
		"bundle pull --versions runc":           "in the form",
	} {
		if _, err := runCLI(strings.Fields(command)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", command, err, want)
		}
	}
}

func TestVersionsAreSkippedOnlyToPrepareAnUpgrade(t *testing.T) {
	t.Chdir(t.TempDir())
	writeOneHostFile(t, "kubernetesVersion: v1.36.8\nversions: {etcd: v3.6.18}\n")
	for kubernetes, skips := range map[string]bool{"": false, "1.36.8": false, "v1.37.3": true} {
		o := build.Options{Kubernetes: kubernetes}
		c := &cobra.Command{Run: func(*cobra.Command, []string) {}}
		addNeedsFlags(c, &o)
		c.SetArgs([]string{"--file", "cluster.yaml"})
		if err := c.Execute(); err != nil || (o.Patches.Skip != nil) != skips {
			t.Errorf("--kubernetes %q: skips: %t, %v", kubernetes, o.Patches.Skip != nil, err)
		}
	}
}

func TestVersionsFlagReplacesThoseOfTheClusterFile(t *testing.T) {
	t.Chdir(t.TempDir())
	writeOneHostFile(t, "versions: {etcd: v3.6.18}\n")
	for flags, want := range map[string]string{
		"--file cluster.yaml": "etcd=v3.6.18", "--versions runc=v1.5.4": "runc=v1.5.4", "--versions=": "",
	} {
		var o build.Options
		c := &cobra.Command{Run: func(*cobra.Command, []string) {}}
		addNeedsFlags(c, &o)
		c.SetArgs(strings.Fields(flags))
		if err := c.Execute(); err != nil || o.Patches.Versions.String() != want {
			t.Errorf("%s selects %v, %v; want %q", flags, o.Patches.Versions, err, want)
		}
	}
}

func TestPullAndBuildNeedNoClusterFileButRefuseAnInvalidOne(t *testing.T) {
	for _, command := range []string{"pull", "build"} {
		t.Chdir(t.TempDir())
		if got, err := bundleOptions(t, "bundle", command, "--store", "s"); err != nil || got != command+"  [] s" {
			t.Errorf("bundle %s without a cluster file = %q, %v; want the defaults", command, got, err)
		}
		writeOneHostFile(t, "colour: red\n")
		if _, err := bundleOptions(t, "bundle", command); exitCode(err) != exitUsage {
			t.Errorf("bundle %s beside an invalid cluster file returned %v; want a usage error", command, err)
		}
	}
}

func TestExportFollowsTheClusterFile(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	addEmptyBundles(t, "v1.36.8", "v1.37.3")
	const older, calico = "kubernetesVersion: v1.36.8\n", "network: {plugin: calico}\n"
	for _, c := range []struct {
		file, args, want string
		fails            bool
	}{
		{file: older, want: "kubewright-v1.36.8-linux-amd64.tar.zst"},
		{file: older, args: "-f cluster.yaml", want: "kubewright-v1.36.8-linux-amd64.tar.zst"},
		{file: older, args: "--file=", want: "kubewright-v1.37.3-linux-amd64.tar.zst"},
		{file: older + calico, args: "v1.37.3", want: "kubewright-v1.37.3-linux-amd64.tar.zst"},
		{want: "kubewright-v1.37.3-linux-amd64.tar.zst"},
		{file: "kubernetesVersion: v1.37.1\n", want: "--kubernetes v1.37.1", fails: true},
		{file: older + calico, want: "--kubernetes v1.36.8 --with calico", fails: true},
		{file: "colour: red\n", want: "colour", fails: true},
		{args: "--file site.tar.zst", want: "--out the file to write", fails: true},
		{args: "v1.37.3 --file site.tar.zst", want: "--out the file to write", fails: true},
	} {
		writeOneHostFile(t, c.file)
		out, err := runCLI(strings.Fields("bundle export " + c.args)...)
		if (err != nil) != c.fails || !strings.Contains(fmt.Sprint(out, err), c.want) {
			t.Errorf("bundle export %s beside %q = %q, %v; want %q", c.args, c.file, out, err, c.want)
		}
	}
}
