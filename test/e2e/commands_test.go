package e2e

import (
	"slices"
	"strings"
	"sync"
	"testing"
)

// longCommands returns the commands that TestCluster does not run, each with the long test that does. A command belongs
// here only if it needs an optional component or its main path takes more than two minutes.
func longCommands() map[string]string {
	return map[string]string{
		"adopt":                 "TestAdoptionGuide",
		"restore":               "TestBackups",
		"bundle collect":        "TestDayOne",
		"dashboard":             "TestDashboard",
		"etcd recover":          "TestMembersComeAndGo",
		"network bgp":           "TestBGP",
		"node load-image":       "TestLoadImage",
		"node reboot":           "TestReboot",
		"certificates distrust": "TestRotation",
		"certificates forget":   "TestRotation",
	}
}

// commandLog records the arguments of each successful run of kubewright.
type commandLog struct {
	mu    sync.Mutex
	lines []string
}

func (l *commandLog) add(args ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, strings.Join(args, " ")+" ")
}

// missing returns the commands that were not run. A run of a subcommand does not count for its parent.
func (l *commandLog) missing(commands []string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()

	ran := map[string]bool{}
	for _, line := range l.lines {
		longest := ""
		for _, c := range commands {
			if strings.HasPrefix(line, c+" ") && len(c) > len(longest) {
				longest = c
			}
		}
		ran[longest] = true
	}
	return slices.DeleteFunc(slices.Clone(commands), func(c string) bool { return ran[c] })
}

// listCommands returns the commands below a parent, as the help lists them. It omits parents that only print help.
func listCommands(t *testing.T, parent ...string) []string {
	t.Helper()
	help := must(t, kubewright, append(slices.Clone(parent), "--help")...)
	var all []string
	if len(parent) == 0 || strings.Contains(help, "kubewright "+strings.Join(parent, " ")+" [command]") {
		for line := range strings.Lines(must(t, kubewright, slices.Concat([]string{"__complete"}, parent,
			[]string{""})...)) {
			if name, _, described := strings.Cut(line, "\t"); described && name != "help" {
				all = append(all, listCommands(t, append(slices.Clone(parent), name)...)...)
			}
		}
	}

	name := strings.Join(parent, " ")
	if len(all) == 0 || name == "certificates" || name == "runs" {
		all = append(all, name)
	}
	return all
}

// checkEveryCommandRan fails if a command has neither succeeded in this test nor names a long test.
func (o operator) checkEveryCommandRan(t *testing.T) {
	t.Helper()
	commands := listCommands(t)
	long := longCommands()
	if len(commands) < 60 {
		t.Fatalf("the help lists only these commands: %q", commands)
	}

	for _, c := range o.ran.missing(commands) {
		if long[c] == "" {
			t.Errorf("kubewright %s never succeeded; run it in TestCluster, or name its test in longCommands", c)
		}
		delete(long, c)
	}

	for c := range long {
		t.Errorf("kubewright %s ran or does not exist; remove it from longCommands", c)
	}
}

// prints runs a command that must succeed, and checks that its output contains a text.
func (o operator) prints(t *testing.T, want string, args ...string) {
	t.Helper()
	mentions(t, o.must(t, args...), want)
}
