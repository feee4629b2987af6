package component

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// Options are what the cluster file gives the program of a static Pod: flags, and by them files to read.
type Options struct {
	// Program is "kube-apiserver", and Field where the cluster file has it: "apiServer".
	Program, Field string
	Args           map[string]string
	directories    []v1alpha1.Mount
}

// AllOptions are those of each such program.
func AllOptions(c *cluster.Cluster) []Options {
	return []Options{
		{"etcd", "etcd", c.Etcd.ExtraArgs, nil},
		{"kube-apiserver", "apiServer", c.Cluster.APIServer.ExtraArgs, c.Cluster.APIServer.ExtraMounts},
		{"kube-controller-manager", "controllerManager", c.ControllerManager.ExtraArgs,
			c.ControllerManager.ExtraMounts},
		{"kube-scheduler", "scheduler", c.Scheduler.ExtraArgs, c.Scheduler.ExtraMounts},
	}
}

// OptionsOf are those of one of them.
func OptionsOf(c *cluster.Cluster, program string) Options {
	all := AllOptions(c)
	return all[slices.IndexFunc(all, func(o Options) bool { return o.Program == program })]
}

// Mounts are those that the program has anyway, and after them what its options need.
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

// Digests are those of the user's files that it reads, for its manifest: it restarts when one changes. Even a program
// that reloads a file does, since it ignores a bad one in silence and then fails at some later start.
func (o Options) Digests(c *cluster.Cluster, h v1alpha1.Host) []string {
	var list []string
	_, users := o.reads(c, h)
	for _, f := range users {
		list = append(list, f.Digest)
	}
	return list
}

// reads are the paths that its flags name and those of the user's files that these name in turn, such as the kubeconfig
// of a webhook and its CA; and the user's files among them.
func (o Options) reads(c *cluster.Cluster, h v1alpha1.Host) (paths []string, users []files.File) {
	for _, f := range staticpod.Files(o.Args) {
		if !slices.Contains(paths, f.Path) {
			paths = append(paths, f.Path)
		}
	}
	for i := 0; i < len(paths); i++ {
		f, found := c.FileOn(h, paths[i])
		if !found {
			continue
		}
		file, _ := UsersFile(f, h)
		users = append(users, file)
		for _, word := range strings.FieldsFunc(string(f.Content), endsPath) {
			if !path.IsAbs(word) {
				word = path.Join(path.Dir(f.Path), word)
			}
			if _, found := c.FileOn(h, word); found && !slices.Contains(paths, word) {
				paths = append(paths, word)
			}
		}
	}
	return paths, users
}

// endsPath says what stands around a value in YAML, JSON and INI.
func endsPath(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"',:=[]{}`, r) }

// runsOn says whether a host has the program.
func (o Options) runsOn(c *cluster.Cluster, h v1alpha1.Host) bool {
	if o.Program == "etcd" {
		return c.HasAnyMember(h)
	}
	return slices.Contains(h.Roles, v1alpha1.ControlPlane)
}

// ControlPlaneFiles are the user's files that are written in the step of a control plane, which reads them: one that
// breaks it does not reach all hosts. Those that etcd or a unit reads have to be there earlier, and a new control
// plane gets all with its preparation, since others may read them, too.
func (c Context) ControlPlaneFiles(h v1alpha1.Host) []files.File {
	var list []files.File
	var taken []string
	for _, o := range AllOptions(c.Cluster) {
		if !Serves(c.Hosts[h.Name]) || !o.runsOn(c.Cluster, h) {
			continue
		}
		paths, users := o.reads(c.Cluster, h)
		for _, f := range users {
			if o.Program != "etcd" && !slices.Contains(taken, f.Path) && !IsDropIn(c.Cluster, h, f.Path) {
				list = append(list, f)
			}
		}
		taken = append(taken, paths...)
	}
	return list
}

// ownFiles are made by Kubewright, and a flag may name one before it is there.
var ownFiles = regexp.MustCompile(`^/etc/kubernetes/(authentication\.yaml|pki/(ca|sa|front-proxy-(ca|client)|` +
	`apiserver(-kubelet-client|-etcd-client)?|etcd/(ca|server|peer|healthcheck-client))\.(crt|key|pub))$`)

// Required are the files that its flags name and that the cluster file does not bring: a host has to have them. They
// stand first in the step of the Pod, which then changes nothing without them.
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
