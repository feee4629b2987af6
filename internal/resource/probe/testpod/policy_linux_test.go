package testpod

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// filteredNetwork returns the path of a new network namespace with one nftables rule for incoming packets.
func filteredNetwork(t *testing.T, rule string) string {
	t.Helper()
	if _, err := exec.LookPath("nft"); err != nil || os.Geteuid() != 0 {
		t.Skip("filtering a network namespace requires root and nft")
	}
	rules := "table ip test { chain in { type filter hook input priority 0; " + rule + "; }; }"
	holder := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-c",
		`ip link set lo up && nft "$0" && echo && exec sleep infinity`, rules)
	ready, err := holder.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = holder.Wait() }) // the end of the test's context kills it
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		t.Fatalf("cannot create a network namespace with the rule %q: %v", rule, err)
	}
	return fmt.Sprintf("/proc/%d/ns/net", holder.Process.Pid)
}

func TestOnlyADenialBesideAWorkingConnectionProvesEnforcement(t *testing.T) {
	for rule, want := range map[string]Enforced{
		"tcp dport 8081 drop":         {},
		"accept":                      {DeniedPasses: true},
		"tcp dport {8080, 8081} drop": {AllowedFailure: "no response"},
		// The network fails after the first connection.
		"tcp dport {8080, 8081} quota over 100 bytes drop": {AllowedFailure: "no response"},
	} {
		t.Run(rule, func(t *testing.T) {
			t.Parallel()
			enforce := Enforce{Server: netip.MustParseAddr("127.0.0.1")}
			got, err := enforce.attempt(t.Context(), measure.Local{}, filteredNetwork(t, rule))
			if got != want || err != nil {
				t.Errorf("attempt() = %+v, %v; want %+v", got, err, want)
			}
		})
	}
}
