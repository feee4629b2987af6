package files

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// ClusterFilePath is where control plane nodes store an exact copy of the last applied cluster file.
const ClusterFilePath = resource.Dir + "/cluster.yaml"

// HealthyFilePath is where control plane nodes store the cluster file of the last run that left the cluster healthy.
const HealthyFilePath = resource.Dir + "/cluster-healthy.yaml"

// maxClusterFile is the size limit, in bytes, for reading a stored cluster file.
const maxClusterFile = 16 << 20

// ClusterFileReport reads a cluster file that is stored on the machine. It cannot read any other file. Its result is a
// ClusterFileFound.
type ClusterFileReport struct {
	// Healthy selects the file of the last run that left the cluster healthy, instead of the last applied file.
	Healthy bool `json:"healthy,omitempty"`
}

// ClusterFileFound is a cluster file that is stored on a machine.
type ClusterFileFound struct {
	// Content is the file's content. It is empty if the machine has no stored cluster file.
	Content []byte `json:"content,omitempty"`
	// Written is when the file was stored, according to the machine's clock.
	Written time.Time `json:"written,omitzero"`
}

// ID returns the same ID on every host.
func (r ClusterFileReport) ID() resource.ID {
	return resource.ID{Kind: "cluster-file", Name: "machine"}
}

// Look returns the cluster file that is stored on the host, and the time at which it was written. With r.Healthy, it
// reads the copy at HealthyFilePath instead. The result is empty if the file does not exist.
func (r ClusterFileReport) Look(_ context.Context, env *resource.Env) (ClusterFileFound, error) {
	path := ClusterFilePath
	if r.Healthy {
		path = HealthyFilePath
	}
	content, err := resource.ReadUpTo(env, path, maxClusterFile)
	if errors.Is(err, fs.ErrNotExist) {
		return ClusterFileFound{}, nil
	}
	if err != nil {
		return ClusterFileFound{}, err
	}
	info, err := env.Files.Stat(path)
	return ClusterFileFound{Content: content, Written: info.ModTime}, err
}
