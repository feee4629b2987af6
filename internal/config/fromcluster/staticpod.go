package fromcluster

import (
	"cmp"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/extraargs"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// mount is the value of a setting whose path is "mount" and the path in the container.
type mount struct {
	HostPath  string `json:"hostPath"`
	Writable  bool   `json:"writable,omitempty"`
	directory bool
}

func manifestPath(program string) string { return path.Join(staticpod.Dir, program+".yaml") }

// redundantFlags lists the defaults of flags that hardening guides spell out and that extraArgs refuses.
const redundantFlags = "auto-tls=false peer-auto-tls=false etcd-prefix=/registry anonymous-auth=true " +
	"secure-port=10257 secure-port=10259 encryption-provider-config-automatic-reload=false"

// staticPod adds the settings in the manifest of a control plane program, if the host has one: its flags, its mounts,
// and the remaining fields of the Pod.
func (r *reader) staticPod(program string) {
	name := manifestPath(program)
	if r.file(name) == "" {
		return
	}

	var pod corev1.Pod
	if unmarshalYAML([]byte(r.file(name)), &pod) != nil || len(pod.Spec.Containers) == 0 {
		r.invalid = append(r.invalid, name)
		return
	}
	container := &pod.Spec.Containers[0]
	if command := slices.Concat(container.Command, container.Args); len(command) > 0 {
		r.addFlags(program, command[1:])
	}

	r.remove(program, func(s setting) bool {
		// etcd ignores its initial-cluster flags once it has data.
		return strings.HasPrefix(s.flag(), "initial-cluster") ||
			oneOf(s.flag()+"="+r.text(program, s.path...), redundantFlags)
	})
	for _, m := range container.VolumeMounts {
		r.mount(program, m, lists.First(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name }))
	}

	// Clear the fields that were read above, or that follow from the version or the flags. The rest are settings.
	container.Image = ""
	container.ImagePullPolicy = ""
	container.Command = nil
	container.Args = nil
	container.Ports = nil
	container.VolumeMounts = nil
	pod.Spec.Volumes = nil
	var rest map[string]any
	_ = unmarshalYAML([]byte(encode(pod)), &rest) // a Pod is encoded as an object
	r.flatten(program, rest)
	r.remove(program, func(s setting) bool { // these follow from flags
		return slices.Contains(s.path, "httpGet") || strings.HasPrefix(s.leaf(), "kubeadm.kubernetes.io/")
	})

	switch program {
	case etcd:
		// etcd reads a plain number as hours. Add the unit, as the cluster file has it.
		const flag = "--auto-compaction-retention"
		hours := r.text(etcd, flag)
		if hours != "" && strings.Trim(hours, "0123456789") == "" &&
			r.text(etcd, "--auto-compaction-mode") != "revision" {
			r.set(etcd, hours+"h", flag)
		}
	case apiServer:
		r.apiServerFiles()
	case controllerManager:
		r.nodeMasks()
	}
}

// mount adds a setting for the volume mount m of a program, whose volume is v.
func (r *reader) mount(program string, m corev1.VolumeMount, v corev1.Volume) {
	if m.Name == "flexvolume-dir" { // kubeadm itself drops it in 1.36
		return
	}

	var value mount
	if p := v.HostPath; p != nil {
		value.HostPath = path.Join(p.Path, m.SubPath)
		value.directory = slices.Contains(r.details.Directories, value.HostPath) ||
			(m.SubPath == "" && p.Type != nil && strings.HasPrefix(string(*p.Type), "Directory"))
		if p.Type == nil || *p.Type == "" { // only the host knows whether it is a directory
			r.request.Paths = append(r.request.Paths, value.HostPath)
		}
	}
	value.Writable = value.directory && !m.ReadOnly
	r.set(program, value, "mount", path.Clean(m.MountPath))
}

// resolve returns the innermost mount point that contains a path in a program's container, and that mount narrowed to
// the path. The mount point is "" if there is none.
func (all settings) resolve(program, name string) (point string, _ mount) {
	name = path.Join("/", name)
	for point = name; point != "/"; point = path.Dir(point) {
		if m, found := all[keyOf(program, "mount", point)].value.(mount); found {
			m.HostPath += strings.TrimPrefix(name, point)
			return point, m
		}
	}
	return "", mount{}
}

// mounts reports whether a program has at least the access that a mount gives.
func (all settings) mounts(program, name string, want mount) bool {
	point, has := all.resolve(program, name)
	return point != "" && has.HostPath == want.HostPath && (has.Writable || !want.Writable)
}

// apiServerFiles handles the API server's flags that name files, such as --audit-policy-file. Kubewright keeps these
// files at its own paths, so their contents become settings instead of the flags.
func (r *reader) apiServerFiles() {
	var mountPoints []string
	// move removes a flag, notes the mount point of its file, and returns the path of that file on the host.
	move := func(flag string) (hostPath string) {
		name := r.take(apiServer, flag)
		point, m := r.resolve(apiServer, name)
		mountPoints = append(mountPoints, point)
		return cmp.Or(m.HostPath, name)
	}

	r.externalEtcd(move)
	r.request.Encryption = move("--encryption-provider-config")
	if policy := move("--audit-policy-file"); policy != "" {
		r.set(auditPolicy, r.file(policy), "policy")
	}
	if r.has(apiServer, "--oidc-issuer-url") {
		r.set(authentication, []any{r.oidcAuthenticator(r.file(move("--oidc-ca-file")))}, "jwt")
	}
	if name := r.text(apiServer, "--authentication-config"); name != "" {
		_, m := r.resolve(apiServer, name)
		config := r.document(m.HostPath, unmarshalYAML)
		r.flatten(authentication, map[string]any{"jwt": config["jwt"], "anonymous": config["anonymous"]})
	}

	// Remove the mounts that served only these files.
	for _, point := range mountPoints {
		usedByAnotherFlag := slices.ContainsFunc(r.sorted(), func(s setting) bool {
			return s.area == apiServer && s.flag() != "" && strings.Contains(encode(s.value), point)
		})
		if !usedByAnotherFlag {
			r.take(apiServer, "mount", point)
		}
	}
}

// oidcAuthenticator removes the oidc flags, and returns the equivalent entry of an AuthenticationConfiguration
// (ToAuthenticationConfig in pkg/kubeapiserver/options).
func (r *reader) oidcAuthenticator(ca string) any {
	takeFlag := func(name string) string { return r.take(apiServer, "--oidc-"+name) }
	url := takeFlag("issuer-url")
	claim := cmp.Or(takeFlag("username-claim"), "sub")
	prefix := takeFlag("username-prefix")
	// As in the API server, the prefix defaults to the issuer except for email addresses, and "-" disables it.
	if prefix == "" && claim != "email" {
		prefix = url + "#"
	} else if prefix == "-" {
		prefix = ""
	}

	issuer := map[string]any{"url": url, "audiences": []any{takeFlag("client-id")}}
	if ca != "" {
		issuer["certificateAuthority"] = ca
	}

	mappings := map[string]any{"username": map[string]any{"claim": claim, "prefix": prefix}}
	if claim, prefix := takeFlag("groups-claim"), takeFlag("groups-prefix"); claim != "" {
		mappings["groups"] = map[string]any{"claim": claim, "prefix": prefix}
	}
	jwt := map[string]any{"issuer": issuer, "claimMappings": mappings}
	if claim, value, required := strings.Cut(takeFlag("required-claim"), "="); required {
		jwt["claimValidationRules"] = []any{map[string]any{"claim": claim, "requiredValue": value}}
	}
	return jwt
}

// nodeMasks gives the node CIDR mask of each IP family one name, and spells out its default.
func (r *reader) nodeMasks() {
	const flag = "--node-cidr-mask-size"
	single := r.take(controllerManager, flag)
	for _, cidr := range extraargs.Entries(r.text(controllerManager, "--cluster-cidr")) {
		if strings.Contains(cidr, ":") {
			r.setDefault(controllerManager, cmp.Or(single, "64"), flag+"-ipv6")
		} else {
			r.setDefault(controllerManager, cmp.Or(single, "24"), flag+"-ipv4")
		}
	}
}
