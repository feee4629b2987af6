package all_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestPatchedImageReplacesOnlyItsOwnPods(t *testing.T) {
	in := alltest.InputFor(t, clustertest.PlanesFile, func(string, *facts.Host) {})
	objectsWith := func(revision int, patchedImage string) map[string]string {
		b := clustertest.Everything()
		b.Revision = revision
		for i, p := range b.Parts {
			if p.Kind == bundle.Image && p.ShortName() == patchedImage {
				b.Parts[i].Digest = "sha256:" + strings.Repeat("d", 64)
			}
		}

		objects := map[string]string{}
		steps, _ := all.Standard(b)(in)
		for _, s := range steps {
			for _, r := range s.Resources {
				if o, isObject := r.(kubeapi.Object); isObject {
					objects[o.Ref().Kind+" "+o.Ref().Name] = string(o.Object)
				}
			}
		}
		return objects
	}

	unpatched := objectsWith(2, "")
	for image, want := range map[string][]string{
		"kube-proxy": {"DaemonSet kube-proxy"},
		"flannel":    {"DaemonSet kube-flannel-ds"},
		"coredns":    {"Deployment coredns"},
		"etcd":       nil,
	} {
		changed := objectsWith(3, image)
		maps.DeleteFunc(changed, func(name, object string) bool { return unpatched[name] == object })
		if got := slices.Sorted(maps.Keys(changed)); !slices.Equal(got, want) {
			t.Errorf("a patch of %s changes %q, want %q", image, got, want)
		}
	}
}
