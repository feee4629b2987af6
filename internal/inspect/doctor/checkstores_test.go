package doctor

import (
	"errors"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

func TestStoreChecks(t *testing.T) {
	probe := etcdmember.StoreProbeReport{Store: backup.S3{Called: "offsite"}}
	for _, c := range []struct {
		result       backup.ProbeResult
		failed, lost error
		outcome      Outcome
		message      string
	}{
		{outcome: Pass},
		{result: backup.ProbeResult{Undeleted: "a/b", Refusal: "locked"}, outcome: Warn, message: "a/b (locked)"},
		{failed: errors.New("no bucket"), outcome: Fail, message: "no bucket"},
		{lost: errors.New("connection lost"), outcome: NotChecked, message: "offsite was not tested: connection lost"},
	} {
		var found resource.Found
		found.Add(probe.ID(), c.result, c.failed)
		got := storeChecks("m1", []etcdmember.StoreProbeReport{probe}, found, c.lost)
		if len(got) != 1 || got[0].Name != checkStore || got[0].Host != "m1" || got[0].Outcome != c.outcome ||
			!strings.Contains(got[0].Message, c.message) {
			t.Errorf("got %+v, want %s with %q", got, c.outcome, c.message)
		}
	}
}
