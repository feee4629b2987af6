package component

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Options holds the cluster file's extra flags and mounts for the program in a static Pod. Flags may refer to files.
type Options struct {
	// Program is the binary, such as "kube-apiserver", and Field is its section in the cluster file, such as
	// "apiServer".
	Program, Field string
	Args           map[string]string
	directories    []v1alpha1.Mount
}

// AllOptions returns the options of etcd and of each control plane component.
func AllOptions(c *cluster.Cluster) []Options {
	return []Options{
		{"etcd", "etcd", c.Etcd.ExtraArgs, nil},
		{"kube-apiserver", "apiServer", c.Cluster.APIServer.ExtraArgs, c.Cluster.APIServer.ExtraMounts},
		{"kube-controller-manager", "controllerManager", c.ControllerManager.ExtraArgs,
			c.ControllerManager.ExtraMounts},
		{"kube-scheduler", "scheduler", c.Scheduler.ExtraArgs, c.Scheduler.ExtraMounts},
	}
}

// OptionsOf returns the options of the named program.
func OptionsOf(c *cluster.Cluster, program string) Options {
	all := AllOptions(c)
	return all[slices.IndexFunc(all, func(o Options) bool { return o.Program == program })]
}

// WhereToSet tells users where the cluster file sets what they would otherwise edit in the program's manifest.
func (o Options) WhereToSet() string {
	if o.Program == "etcd" {
		return "set flags in etcd.extraArgs in the cluster file"
	}
	return fmt.Sprintf("set flags in %s.extraArgs and mounts in %[1]s.extraMounts in the cluster file", o.Field)
}

// Mounts returns the given standard mounts of the program's static Pod, followed by the mounts that its extra flags and
// extraMounts need.
func (o Options) Mounts(c *cluster.Cluster, h v1alpha1.Host, has ...staticpod.Mount) []staticpod.Mount {
	var more []staticpod.Mount
	for _, d := range o.directories {
		more = append(more, staticpod.Mount{Path: d.Path, Type: corev1.HostPathDirectoryOrCreate, Writable: d.Writable})
	}
	paths, _ := o.reads(c, h)
	for _, p := range paths {
		more = append(more, staticpod.Mount{Path: p, Type: corev1.HostPathFile})
	}
	return staticpod.With(has, more...)
}

// Digests returns the digests of the user-supplied files that the program reads. The digests go into its static Pod
// manifest, so that the Pod restarts when a file changes. Programs that reload files are restarted too, because they
// silently ignore an invalid file and then fail at some later start.
func (o Options) Digests(c *cluster.Cluster, h v1alpha1.Host) []string {
	var list []string
	_, users := o.reads(c, h)
	for _, f := range users {
		list = append(list, f.Digest)
	}
	return list
}

// CheckStaticPodFiles returns an error if a static Pod needs a user-supplied file that could not be read, so that the
// digest in its manifest would be wrong.
func CheckStaticPodFiles(c *cluster.Cluster) error {
	for _, h := range c.CoreHosts() {
		for _, o := range AllOptions(c) {
			_, users := o.reads(c, h)
			if f, found := lists.Find(users, func(f files.File) bool { return f.Withheld }); found && o.runsOn(c, h) {
				return fmt.Errorf("%s on %s needs %s, whose source in files cannot be read", o.Program, h.Name, f.Path)
			}
		}
	}
	return nil
}

// reads returns the paths that the program's flags refer to, directly or through user-supplied files, such as a
// webhook's kubeconfig and its CA. It also returns the user-supplied files among them.
func (o Options) reads(c *cluster.Cluster, h v1alpha1.Host) (paths []string, userFiles []files.File) {
	for _, f := range staticpod.Files(o.Args) {
		paths = lists.AppendNew(paths, f.Path)
	}

	// paths grows in the loop: any word in a user-supplied file may be the path of another such file.
	for i := 0; i < len(paths); i++ {
		f, found := c.FileOn(h, paths[i])
		if !found { // the file is not user-supplied, so its content is unknown
			continue
		}
		file, _ := UsersFile(f, h) // FileOn has already checked that h receives the file
		userFiles = append(userFiles, file)

		for _, word := range strings.FieldsFunc(string(f.Content), endsPath) {
			if !path.IsAbs(word) {
				word = path.Join(path.Dir(f.Path), word)
			}
			if _, found := c.FileOn(h, word); found && !slices.Contains(paths, word) {
				paths = append(paths, word)
			}
		}
	}
	return paths, userFiles
}

// endsPath reports whether r can delimit a value in YAML, JSON or INI.
func endsPath(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"',:=[]{}`, r) }

// runsOn reports whether the program runs on a host.
func (o Options) runsOn(c *cluster.Cluster, h v1alpha1.Host) bool {
	if o.Program == "etcd" {
		return c.HasAnyMember(h)
	}
	return slices.Contains(h.Roles, v1alpha1.ControlPlane)
}

// ControlPlaneFiles returns the user-supplied files that are written in the control plane step, so that a file that
// breaks the control plane does not reach all hosts. It excludes files that etcd or a systemd unit reads, which are
// needed earlier. A new control plane node gets all files during host preparation, because other programs may read them
// too.
func ControlPlaneFiles(c Context, h v1alpha1.Host) []files.File {
	var list []files.File
	// earlierPaths holds the paths that the programs of earlier iterations read, so that no file is listed twice. etcd
	// comes first in AllOptions, so this also excludes a file that another program shares with etcd.
	var earlierPaths []string
	for _, options := range AllOptions(c.Cluster) {
		isNewControlPlane := !HasAPIServer(c.Hosts[h.Name])
		if isNewControlPlane || !options.runsOn(c.Cluster, h) {
			continue
		}
		paths, userFiles := options.reads(c.Cluster, h)
		for _, f := range userFiles {
			if options.Program != "etcd" && !slices.Contains(earlierPaths, f.Path) && !IsDropIn(c.Cluster, h, f.Path) {
				list = append(list, f)
			}
		}
		earlierPaths = append(earlierPaths, paths...)
	}
	return list
}

// ownFiles matches files that Kubewright creates. A flag may refer to one before it exists.
var ownFiles = regexp.MustCompile(`^/etc/kubernetes/(authentication\.yaml|pki/(ca|sa|front-proxy-(ca|client)|` +
	`apiserver(-kubelet-client|-etcd-client)?|etcd/(ca|server|peer|healthcheck-client))\.(crt|key|pub))$`)

// Required returns a check for each file that the program's flags refer to but the cluster file does not supply, and
// that must therefore exist on the host. The checks come first in the static Pod's step, so that the step changes
// nothing if a file is missing.
func (o Options) Required(c *cluster.Cluster, h v1alpha1.Host, pod string) []resource.Resource {
	var list []resource.Resource
	seen := map[string]bool{}
	for _, f := range staticpod.Files(o.Args) {
		if _, brought := c.FileOn(h, f.Path); brought || seen[f.Path] || ownFiles.MatchString(f.Path) ||
			!path.IsAbs(f.Path) {
			continue
		}
		seen[f.Path] = true
		list = append(list, files.Required{Path: f.Path, Reader: pod, By: o.Field + ".extraArgs." + f.Flag})
	}
	return list
}
