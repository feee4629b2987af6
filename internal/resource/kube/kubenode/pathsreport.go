package kubenode

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// PathsReport examines the files and directories without which a host cannot start Pods. It writes nothing. Its result
// is a Paths, which covers only Written until the kubelet is configured.
type PathsReport struct {
	// Dirs lists the directories that must be writable besides the kubelet's. They need not exist yet.
	Dirs []string `json:"dirs,omitempty"`
	// Written lists other directories that services write to. Only their file systems are checked.
	Written []string `json:"written,omitempty"`
}

// Paths is the result of PathsReport.
type Paths struct {
	Missing []MissingPath  `json:"missing,omitempty"`
	Rooms   []measure.Room `json:"rooms,omitempty"`
}

// MissingPath is a file that does not exist or, if it has a Target, a dangling symbolic link.
type MissingPath struct {
	Path   string `json:"path"`
	Target string `json:"target,omitempty"`
}

// ID is the same on every host.
func (PathsReport) ID() resource.ID { return resource.ID{Kind: "node-paths", Name: "machine"} }

// Look returns the missing files, the dangling links and the disk space among the paths that the kubelet needs. It
// reads the kubelet's configuration on the host, because the cluster file may not be applied yet.
func (r PathsReport) Look(_ context.Context, env *resource.Env) (Paths, error) {
	const kubeletDir = resource.DefaultKubeletRoot
	config := struct {
		ResolvConf string `json:"resolvConf"`
		PodLogsDir string `json:"podLogsDir"`
	}{ResolvConf: "/etc/resolv.conf", PodLogsDir: "/var/log/pods"} // the kubelet's defaults
	content, err := resource.ReadIfExists(env, kubeletDir+"/config.yaml")
	if err != nil {
		return Paths{}, err
	}
	if content == nil || yaml.Unmarshal(content, &config) != nil { // the kubelet itself reports an invalid file
		rooms, err := env.Measure.Rooms(r.Written...)
		return Paths{Rooms: rooms}, err
	}

	root, err := resource.KubeletRoot(env)
	if err != nil {
		return Paths{}, err
	}

	var result Paths
	files := []string{config.ResolvConf, "/etc/hosts"}
	dirs := slices.Compact([]string{kubeletDir, root, root + "/pods", config.PodLogsDir, "/run", "/var/lib/cni"})
	dirs = append(dirs, r.Dirs...)
	for _, path := range slices.Concat(files, dirs) {
		if path == "" {
			continue // for example, an empty resolvConf
		}
		info, err := env.Files.Stat(path)
		missingFile := errors.Is(err, fs.ErrNotExist) && slices.Contains(files, path) // directories need not exist yet
		if missingFile || (info.Link != "" && dangles(env, path)) {
			result.Missing = append(result.Missing, MissingPath{Path: path, Target: info.Link})
		}
	}

	result.Rooms, err = env.Measure.Rooms(append(dirs, r.Written...)...)
	return result, err
}

func dangles(env *resource.Env, link string) bool {
	f, err := env.Files.Open(link)
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return errors.Is(err, fs.ErrNotExist)
}
