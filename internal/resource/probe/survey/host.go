// Package survey holds the reports that read a cluster which another installer created. They change nothing, and leave
// the interpretation to the workstation.
package survey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"syscall"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// Limits for the result of a FilesReport.
const (
	maxFiles = 1000
	maxBytes = 4 << 20
)

// FilesReport reads the configuration files that match patterns of path.Match. They may contain passwords.
type FilesReport struct {
	Patterns []string `json:"patterns"`
}

// ID is the same on every host.
func (FilesReport) ID() resource.ID { return resource.ID{Kind: "survey-files", Name: "machine"} }

// Look returns the contents by path. A file that exists but cannot be read is an error.
func (r FilesReport) Look(_ context.Context, env *resource.Env) (map[string]string, error) {
	contents := map[string]string{}
	total := 0
	for _, pattern := range r.Patterns {
		names, err := expand(env, path.Join("/", pattern))
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			if i, err := env.Files.Stat(name); err == nil && i.Type&^fs.ModeSymlink != 0 {
				continue // neither a regular file nor a link; opening a named pipe would block
			}
			content, err := resource.ReadFile(env, name)
			if isAbsent(err) {
				continue
			} else if err != nil {
				return nil, err
			}

			contents[name] = string(content)
			total += len(content)
			if len(contents) > maxFiles || total > maxBytes {
				return nil, fmt.Errorf("reading %s: the configuration exceeds %d files or %d bytes", pattern, maxFiles,
					maxBytes)
			}
		}
	}
	return contents, nil
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// expand replaces the wildcards in an absolute pattern. The resulting paths need not exist.
func expand(env *resource.Env, pattern string) (paths []string, _ error) {
	if !strings.ContainsAny(pattern, "*?[") {
		return []string{pattern}, nil
	}
	dirs, err := expand(env, path.Dir(pattern))
	if err != nil {
		return nil, err
	}

	for _, dir := range dirs {
		names, err := env.Files.List(dir)
		if err != nil && !isAbsent(err) {
			return nil, err
		}
		for _, name := range names {
			if matches, _ := path.Match(path.Base(pattern), name); matches { // an invalid pattern matches nothing
				paths = append(paths, path.Join(dir, name))
			}
		}
	}
	return paths, nil
}

// DetailsReport collects the information that configuration files do not hold. All its fields are optional.
type DetailsReport struct {
	// Containerd is the path of the containerd binary.
	Containerd string `json:"containerd,omitempty"`
	// Encryption is the path of the API server's encryption configuration.
	Encryption string `json:"encryption,omitempty"`
	// Paths lists the paths that may be directories.
	Paths []string `json:"paths,omitempty"`
}

// Details is the result of a DetailsReport.
type Details struct {
	// Installer is k3s, RKE2, Kubespray, KubeKey or sealos, or empty if none of them set up the host.
	Installer string `json:"installer,omitempty"`
	// ContainerdDefaults is the output of "containerd config default".
	ContainerdDefaults string `json:"containerdDefaults,omitempty"`
	// KMS reports whether any provider in the encryption configuration is a KMS plugin.
	KMS bool `json:"kms,omitempty"`
	// Swap reports whether the host has active swap areas of its own.
	Swap bool `json:"swap,omitempty"`
	// Directories lists the directories among the requested paths.
	Directories []string `json:"directories,omitempty"`
}

// ID is the same on every host.
func (DetailsReport) ID() resource.ID { return resource.ID{Kind: "survey-details", Name: "machine"} }

// Look returns the Details of the host. If an installer other than kubeadm set it up, only Installer is set.
func (r DetailsReport) Look(ctx context.Context, env *resource.Env) (Details, error) {
	d := Details{Installer: installer(env)}
	if d.Installer != "" {
		return d, nil
	}

	swaps, err := env.Kernel.Swaps()
	if err != nil {
		return Details{}, err
	}
	d.Swap = len(swaps) > 0 && !env.Kernel.Shared() // a container sees its host's swap areas
	d.Directories = lists.Filter(r.Paths, func(name string) bool {
		_, err := env.Files.List(name)
		return err == nil
	})

	if r.Encryption != "" {
		content, err := resource.ReadFile(env, r.Encryption)
		if err != nil {
			return Details{}, err
		}
		// Match the YAML or JSON key "kms" outside comments.
		d.KMS = regexp.MustCompile(`(?m)^[^#\n]*\bkms["']?\s*:`).Match(content)
	}

	if r.Containerd != "" {
		d.ContainerdDefaults, err = env.Output(ctx, r.Containerd, "config", "default")
	}
	return d, err
}

// installer returns the name of the installer whose files are on the host, or "" if it recognizes none.
func installer(env *resource.Env) string {
	exists := func(name string) bool {
		_, err := env.Files.Stat(name)
		return err == nil
	}

	// If /etc/hosts is unreadable, KubeKey is not recognized here, but its settings are still reported as obstacles.
	hosts, _ := resource.ReadFile(env, "/etc/hosts")
	// On a node that kubeadm has joined, Rancher's directories are leftovers.
	switch joined := exists("/etc/kubernetes/kubelet.conf"); {
	case !joined && exists("/var/lib/rancher/rke2/agent"):
		return "RKE2"
	case !joined && exists("/var/lib/rancher/k3s/agent"):
		return "k3s"
	case exists("/etc/kubernetes/kubelet.env") && exists("/etc/kubernetes/kubelet-config.yaml"):
		return "Kubespray"
	case strings.Contains(string(hosts), "# kubekey hosts BEGIN"):
		return "KubeKey"
	case exists("/etc/systemd/system/image-cri-shim.service"):
		return "sealos"
	}
	return ""
}
