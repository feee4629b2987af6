package measure

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestDatagramsReportWhatDidNotArrive(t *testing.T) {
	var receiver, other Datagrams
	at := netip.MustParseAddrPort("127.0.0.1:0")
	for _, want := range [][]string{nil, {"c"}} { // the second round needs the port to be free again
		if err := receiver.ListenUDP(at); err != nil {
			t.Fatal(err)
		}
		at = netip.MustParseAddrPort(receiver.socket.LocalAddr().String())
		if other.ListenUDP(at) == nil {
			t.Fatal("opened a port that is in use")
		}

		if missing, err := other.AwaitUDP([]string{"a"}, time.Second); err == nil {
			t.Errorf("without a port: missing %q and no error", missing)
		}
		for _, text := range []string{"unexpected", "b", "a"} {
			other.SendUDP(text, []netip.AddrPort{at})
		}

		got, err := receiver.AwaitUDP(append([]string{"a", "b"}, want...), time.Second)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("missing %q, %v; want %q", got, err, want)
		}
	}
}
