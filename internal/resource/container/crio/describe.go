package crio

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/pelletier/go-toml/v2"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// Describe asks a running CRI-O for its version and effective settings, which flags and many files determine. CRI-O
// serves them on its CRI socket, for "crio status config".
func Describe(ctx context.Context, cri resource.CRI, r facts.ContainerRuntime) (facts.CRIO, error) {
	ctx, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	version, err := cri.Version(ctx, r.Endpoint())
	if err != nil {
		return facts.CRIO{}, err
	}

	var config struct {
		Crio struct {
			Root, RunRoot, ImageStore string
			Driver                    string `toml:"storage_driver"`
			Runtime                   struct {
				Cgroups string `toml:"cgroup_manager"`
			}
			Image struct {
				Pause string `toml:"pause_image"`
			}
		}
	}
	if err := queryConfig(ctx, r.Socket, &config); err != nil {
		return facts.CRIO{}, fmt.Errorf("querying the configuration at %s: %w", r.Socket, err)
	}
	c := config.Crio
	return facts.CRIO{Minor: container.MinorOf(version), Root: c.Root, RunRoot: c.RunRoot, ImageStore: c.ImageStore,
		StorageDriver: c.Driver, CgroupDriver: c.Runtime.Cgroups, PauseImage: c.Image.Pause}, nil
}

// queryConfig requests CRI-O's effective configuration over HTTP on its socket, and decodes the TOML into config.
func queryConfig(ctx context.Context, socket string, config any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://crio/config", nil)
	if err != nil {
		return err
	}

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	answer, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()

	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("HTTP status %s", answer.Status)
	}
	return toml.NewDecoder(io.LimitReader(answer.Body, int64(limited.MiB))).Decode(config)
}
