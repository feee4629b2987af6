package crio

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

type versionOnly struct{ resource.CRI }

func (versionOnly) Version(context.Context, string) (string, error) { return "cri-o 1.34.2", nil }

func TestDescribeReadsTheEffectiveConfiguration(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	listener, err := net.Listen("unix", "crio.sock")
	if err != nil {
		t.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /config", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `[crio]
  root = "/data"
  runroot = "/run/data"
  imagestore = "/images"
  storage_driver = "overlay"
  [crio.runtime]
    cgroup_manager = "systemd"
    [crio.runtime.runtimes.crun]
      runtime_root = "/run/crun"
  [crio.image]
    pause_image = "pause:1"
`)
	})

	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: mux}}
	server.Start()
	defer server.Close()

	got, err := Describe(t.Context(), versionOnly{}, facts.ContainerRuntime{Socket: "crio.sock"})
	if err != nil || got != (facts.CRIO{Minor: "1.34", Root: "/data", RunRoot: "/run/data", ImageStore: "/images",
		StorageDriver: "overlay", CgroupDriver: "systemd", PauseImage: "pause:1"}) {
		t.Errorf("Describe() = %+v, %v; want CRI-O 1.34 with the settings that the server reports", got, err)
	}
}
