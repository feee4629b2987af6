package files_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestClusterFileReport(t *testing.T) {
	env := hosttest.New("c1", new(hosttest.Contents)).Env(nil)
	if got, err := (files.ClusterFileReport{}).Look(t.Context(), env); err != nil ||
		len(got.Content) > 0 {
		t.Errorf("without a stored file: %v, %v", got, err)
	}
	resourcetest.WriteFile(t, env, files.ClusterFilePath, "# ours\n")
	if got, err := (files.ClusterFileReport{}).Look(t.Context(), env); err != nil ||
		string(got.Content) != "# ours\n" {
		t.Errorf("Look() = %v, %v; want the content of %s", got, err, files.ClusterFilePath)
	}

	healthy := files.ClusterFileReport{Healthy: true}
	if got, err := healthy.Look(t.Context(), env); err != nil || len(got.Content) > 0 {
		t.Errorf("without a stored healthy file: %v, %v", got, err)
	}
	resourcetest.WriteFile(t, env, files.HealthyFilePath, "# before\n")
	if got, err := healthy.Look(t.Context(), env); err != nil ||
		string(got.Content) != "# before\n" {
		t.Errorf("Look() with Healthy = %v, %v; want the content of %s", got, err, files.HealthyFilePath)
	}
}
