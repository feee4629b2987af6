package hostprep

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// limits.conf counts sizes in KiB, and systemd in bytes.
func TestUlimits(t *testing.T) {
	for _, c := range []struct{ ulimits, sessions, services string }{
		{"{softOpenFiles: 65536, nproc: 65535, memlock: unlimited, core: 0}", `*    soft nofile  65536
*    hard nofile  1048576
*    -    nproc   65535
*    -    memlock unlimited
*    -    core    0
root soft nofile  65536
root hard nofile  1048576
root -    nproc   65535
root -    memlock unlimited
root -    core    0
`, "[Manager]\nDefaultLimitNOFILE=65536:1048576\nDefaultLimitMEMLOCK=infinity\nDefaultLimitCORE=0\n"},
		{"{memlock: 64Mi}", `*    soft nofile  1024
*    hard nofile  1048576
*    -    nproc   655350
*    -    memlock 65536
root soft nofile  1024
root hard nofile  1048576
root -    nproc   655350
root -    memlock 65536
`, "[Manager]\nDefaultLimitNOFILE=1024:1048576\nDefaultLimitMEMLOCK=67108864\n"},
	} {
		written := limits(load(t, "hostPreparation: {ulimits: "+c.ulimits+"}\n").Cluster.HostPreparation,
			server("10.0.0.11"))
		for i, want := range []string{c.sessions, c.services} {
			f := written[i].(files.File)
			if _, got, _ := strings.Cut(string(f.Content), "\n"); got != want {
				t.Errorf("%s: %s has\n%s\nwant\n%s", c.ulimits, f.Path, got, want)
			}
		}
	}
}
