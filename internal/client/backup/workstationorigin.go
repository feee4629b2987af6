package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// origins maps the path of each cluster file to the ID of the cluster that it has last been used with. Once all hosts
// are lost, nothing else tells clusters of one name apart.
type origins map[string]string

// originsFile is the stored form of origins.
type originsFile struct {
	Clusters origins `json:"clusters"`
}

func (w Workstation) originsPath() string {
	return filepath.Join(string(w.Copies), "cluster-files.json")
}

// readOrigins returns the recorded origins. A damaged record counts as empty, which only leaves the cluster unknown.
func (w Workstation) readOrigins() origins {
	var recorded originsFile
	content, _ := limited.ReadFile(w.originsPath(), limited.Settings)
	if w.Copies == "" || json.Unmarshal(content, &recorded) != nil || recorded.Clusters == nil {
		return origins{}
	}
	return recorded.Clusters
}

// RecordOrigin records that the cluster file describes the cluster with the given ID.
func (w Workstation) RecordOrigin(clusterID string) error {
	recorded := w.readOrigins()
	if w.Copies == "" || recorded[w.ClusterFile] == clusterID {
		return nil
	}
	recorded[w.ClusterFile] = clusterID
	content, err := json.MarshalIndent(originsFile{Clusters: recorded}, "", "  ")
	if err != nil {
		return err
	}
	return writePrivate(w.originsPath(), append(content, '\n'))
}

// LastClusterID returns the ID of the cluster that the cluster file has last been used with, for use when no host is
// left to report it. It also recognizes a file that was moved, or copied within its directory, if that leaves only one
// cluster. It returns "" if the workstation has used no cluster of this name, and an error if it has used only others.
func (w Workstation) LastClusterID() (string, error) {
	recorded := w.readOrigins()
	if id := recorded[w.ClusterFile]; id != "" || len(recorded) == 0 {
		return id, nil
	}

	related := map[string]bool{}
	for path, id := range recorded {
		_, err := os.Stat(path)
		if errors.Is(err, os.ErrNotExist) || filepath.Dir(path) == filepath.Dir(w.ClusterFile) {
			related[id] = true
		}
	}
	if ids := slices.Collect(maps.Keys(related)); len(ids) == 1 {
		return ids[0], nil
	}
	return "", fmt.Errorf("it has used clusters named %s only with other cluster files (%s). If one of them is this "+
		"cluster's, put the new hosts into that file, or pass --identity with the cluster's key from %s", w.Cluster,
		strings.Join(slices.Sorted(maps.Keys(recorded)), ", "), w.KeyDir)
}
