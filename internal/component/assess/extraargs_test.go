package assess

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestRelativePathOfAFlag(t *testing.T) {
	got := extraArgs(clustertest.RingCluster(t, "scheduler: {extraArgs: {config: profiles.yaml}}\n"))
	if len(got) != 1 || !got[0].Blocks() || !strings.Contains(got[0].Message, "scheduler.extraArgs.config") {
		t.Errorf("got findings %+v", got)
	}
}
