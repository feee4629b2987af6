package plan

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// TestFollower checks that a static Pod running from an older manifest counts as unhealthy only once the manifest file
// is up to date. Otherwise all hosts in a group would look unhealthy before a change, and would be restarted at once.
func TestFollower(t *testing.T) {
	manifest := files.NewFile("/etc/kubernetes/manifests/etcd.yaml", "new")
	runs := staticpod.Runs{Name: "etcd", Manifest: manifest.Path}
	serves := systemd.HTTPAnswers{Name: "etcd"}
	s := Step{StepID: StepID{Host: "m1", Name: "etcd"}, Resources: []resource.Resource{manifest},
		Health: Health{Ensures: []resource.Probe{runs, serves}}}
	is := func(content string) resource.Observed {
		return resource.Observed{State: resource.Present, Values: map[string]string{"type": "file", "mode": "0644",
			"owner": "root:root", "digest": resource.DigestOf([]byte(content))}}
	}

	for _, c := range []struct {
		name, content string
		unhealthy     condition.Set
		want          []resource.ID
	}{
		{"old manifest", "old", condition.Set{runs.ID().String(): {Message: "etcd runs an older manifest"}}, nil},
		{"old manifest, and not serving", "old",
			condition.Set{runs.ID().String(): {Message: "etcd runs an older manifest"},
				serves.ID().String(): {Message: "refused"}}, []resource.ID{serves.ID()}},
		{"current manifest", "new", condition.Set{runs.ID().String(): {Message: "etcd runs an older manifest"}},
			[]resource.ID{runs.ID()}},
	} {
		got := compare(&changePool{}, s, resource.Observation{
			Resources: map[string]resource.Observed{manifest.ID().String(): is(c.content)},
			Unhealthy: c.unhealthy})
		if changes := len(got.Changes) > 0; changes != (c.content == "old") {
			t.Errorf("%s: changes are %v", c.name, got.Changes)
		}
		var ids []resource.ID
		for _, u := range got.Unhealthy {
			ids = append(ids, u.Resource)
		}

		if len(ids) != len(c.want) || (len(ids) > 0 && ids[0] != c.want[0]) {
			t.Errorf("%s: failing probes = %v; want %v", c.name, ids, c.want)
		}
	}
}
