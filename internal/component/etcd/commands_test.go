package etcd

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// The troubleshooting page must show the commands for a default cluster. An end-to-end test runs them from that page.
func TestFreeSpace(t *testing.T) {
	page, err := os.ReadFile("../../../docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}

	c := load(t, three, "")
	if want := FreeSpace(c.MainEtcd(), c.MainEtcd().Hosts[0]); !strings.Contains(string(page), "```sh\n"+want+"\n```") {
		t.Errorf("docs/troubleshooting.md does not contain the commands:\n%s", want)
	}
	c = load(t, three, "etcd: {clientPort: 4001, events: {hosts: [cp1]}}\n")
	got := FreeSpace(c.EventsEtcd(), c.EventsEtcd().Hosts[0])
	for _, want := range []string{"'^etcd-events$'", "/events-healthcheck-client.crt", ":2382"} {
		if !strings.Contains(got, want) {
			t.Errorf("events etcd: missing %s in\n%s", want, got)
		}
	}
}

func TestExternalRemedy(t *testing.T) {
	e := v1alpha1.ExternalEtcd{Endpoints: []string{"https://a:2379", "https://b:2379"}, CA: "my pki/ca.crt",
		Certificate: "it's.crt", Key: "k"}
	_, script, _ := strings.Cut(ExternalRemedy(e, []string{"NOSPACE"}), "\n")
	const etcdctl = `etcdctl() {
	[ "$1" = endpoint ] && echo '[{"header":{"revision":7}},{"header":{"revision":7}}]' && return
	echo "$ETCDCTL_CACERT|$ETCDCTL_CERT|$ETCDCTL_ENDPOINTS|$*"
}
`
	const with = "my pki/ca.crt|it's.crt|https://a:2379,https://b:2379|"
	out, err := exec.Command("sh", "-c", etcdctl+script).CombinedOutput()
	if want := with + "compact --physical 7\n" + with + "defrag --cluster\n" + with + "alarm disarm\n"; err != nil ||
		string(out) != want {
		t.Errorf("got commands\n%s%v\nwant\n%s", out, err, want)
	}

	for _, alarms := range [][]string{nil, {"CORRUPT", "NOSPACE"}} {
		if got := ExternalRemedy(e, alarms); strings.Contains(got, "disarm") {
			t.Errorf("the remedy for alarms %q must not disarm them:\n%s", alarms, got)
		}
	}
}
