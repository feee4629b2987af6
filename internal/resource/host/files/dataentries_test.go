package files_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestPurgeKeepsTheUsersEntriesInADataDirectory(t *testing.T) {
	// The records are as all earlier releases wrote them.
	for record, own := range map[string]string{
		`{"path":"/var/lib/containerd","mode":448,"purge":true}`: "io.containerd.content.v1.content kubewright-corrupt-1",
		`{"path":"/mnt/etcd","mode":448,"purge":true}`:           "member member.aside-1",
		`{"path":"/mnt/crio","mode":457,"purge":true}`:           "overlay overlay-images",
		`{"path":"/mnt/docker","mode":456,"purge":true}`:         "overlay2 volumes",

		`{"path":"/mnt/kubelet","mode":448,"purge":true,"kubeletRoot":true}`: "pods cpu_manager_state",
	} {
		var d files.Directory
		if err := json.Unmarshal([]byte(record), &d); err != nil {
			t.Fatal(err)
		}

		m := hosttest.New("m", nil)
		env := m.Env(nil)
		for _, installation := range []string{"into a new directory", "beside the user's data"} {
			before, err := d.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}

			for name := range strings.FieldsSeq(own + " pv") {
				resourcetest.Write(d.Path+"/"+name+"/x", "data")(t, m, env)
			}

			for range 2 { // an interrupted reset is repeated
				err := d.Undo(t.Context(), env, before)
				if left, _ := env.Files.List(d.Path); err != nil || strings.Join(left, " ") != "pv" {
					t.Errorf("after an installation %s, %s holds %q, %v", installation, d.Path, left, err)
				}
			}
		}
	}
}
