package exporter

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/host/owned"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/probe/installed"
)

// Installed is the subject of the differences between a host and its records of what Kubewright installed.
const Installed Subject = "installed"

// compareInterval is the time for which scrapes share one comparison, which reads every program that was changed.
const compareInterval = time.Minute

// newInstalledReader returns a reader that calls readInstalled at most once in each compareInterval.
func newInstalledReader() reader {
	var (
		mu     sync.Mutex
		readAt time.Time
		gauges []gauge
		err    error
	)
	return func(ctx context.Context, env *resource.Env) ([]gauge, error) {
		mu.Lock()
		defer mu.Unlock()
		if now := env.Kernel.Now(); now.Sub(readAt).Abs() >= compareInterval {
			gauges, err = readInstalled(ctx, env)
			readAt = now
		}
		return append([]gauge(nil), gauges...), err
	}
}

// readInstalled counts the differences. It omits units and images: access to the sockets of systemd and of the runtime
// would give the exporter full control of the host.
func readInstalled(ctx context.Context, env *resource.Env) ([]gauge, error) {
	recorded, err := owned.Installed(env.Files)
	if err != nil {
		return nil, err
	}
	comparison := installed.Compare(ctx, env, recorded, installed.FilesAndKernel)

	gauges := lists.Map([]bool{true, false}, func(essential bool) gauge {
		count := lists.Count(comparison.Differences,
			func(d installed.Difference) bool { return d.Essential == essential })
		return gauge{name: "installed_differences", value: float64(count),
			labels: prometheus.Labels{"essential": strconv.FormatBool(essential)},
			help:   "The number of files, programs and kernel settings that differ from what Kubewright installed."}
	})
	for _, u := range comparison.Unknown {
		// The exporter has no capabilities, so it cannot read the private files of other users.
		if !errors.Is(u.Err, fs.ErrPermission) {
			return gauges, fmt.Errorf("%s: %w", kinds.Display(u.Resource), u.Err)
		}
	}
	return gauges, nil
}
