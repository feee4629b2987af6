package remote

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
)

func TestRecordingNeedsOneHostAndWaitsBriefly(t *testing.T) {
	for _, try := range []struct {
		hosts   string
		wait    time.Duration
		wantErr string
	}{
		{hosts: "a down foreign"},
		{hosts: "a silent", wait: otherCopiesTime},
		{hosts: "down", wantErr: "down: no route to host"},
		{hosts: "foreign", wantErr: `belongs to cluster "staging"`},
		{hosts: "silent down", wait: firstCopyTime, wantErr: "silent: no response within 10s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Name: "prod", Hosts: hostsNamed(try.hosts)}}
			start := time.Now()
			err := BeginRecording(t.Context(), c, inMemory(t), history.Action{Kind: history.Exec}).End(history.Failed)
			if (err == nil) != (try.wantErr == "") || (err != nil && !strings.Contains(err.Error(), try.wantErr)) {
				t.Errorf("%s: End() = %v; want %q", try.hosts, err, try.wantErr)
			}
			if waited := time.Since(start); waited != try.wait {
				t.Errorf("%s: End waited %s; want %s", try.hosts, waited, try.wait)
			}
		})
	}
}
