package clusterobjects

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Program holds the settings of a control plane component that go beyond kubeadm's defaults. "kubeadm upgrade" rewrites
// the component's manifest and reads these settings from kubeadm-config.
type Program struct {
	// Args are flags without leading dashes. The flags from the cluster file are added by this package.
	Args map[string]string
	// Volumes are the host paths that the component reads or writes. kubeadm does not support extra volumes for etcd.
	Volumes []Volume
}

// Volume mirrors HostPathMount in kubeadm.k8s.io/v1beta4.
type Volume struct {
	Name      string `json:"name"`
	HostPath  string `json:"hostPath"`
	MountPath string `json:"mountPath"`
	ReadOnly  bool   `json:"readOnly,omitempty"`
	PathType  string `json:"pathType,omitempty"` // "File", "DirectoryOrCreate"
}

// kubeadm's default image repositories, for its own images (imageRepository) and for CoreDNS.
const (
	repository    = "registry.k8s.io"
	dnsRepository = "registry.k8s.io/coredns"
)

// clusterConfiguration returns the complete ClusterConfiguration (kubeadm.k8s.io/v1beta4) as YAML, as "kubeadm init"
// would store it. It contains nothing specific to any worker.
func clusterConfiguration(in Input) (string, error) {
	c := in.Cluster
	apiServer := program(in.Programs["kube-apiserver"], c.Cluster.APIServer.ExtraArgs)
	if len(c.Cluster.APIServer.ExtraSANs) > 0 {
		apiServer["certSANs"] = c.Cluster.APIServer.ExtraSANs
	}

	dns := imageMeta(in.Bundle, "coredns", dnsRepository)
	if c.Addons.CoreDNS.Disabled {
		dns["disabled"] = true
	}
	proxy := map[string]any{}
	if c.KubeProxy.Disabled {
		proxy["disabled"] = true
	}

	b, err := yaml.Marshal(map[string]any{
		"apiVersion":                  "kubeadm.k8s.io/v1beta4",
		"kind":                        "ClusterConfiguration",
		"kubernetesVersion":           in.Bundle.Kubernetes,
		"clusterName":                 c.Name,
		"controlPlaneEndpoint":        c.EndpointAddress(),
		"networking":                  networking(c),
		"etcd":                        etcd(in),
		"apiServer":                   apiServer,
		"controllerManager":           program(in.Programs["kube-controller-manager"], c.ControllerManager.ExtraArgs),
		"scheduler":                   program(in.Programs["kube-scheduler"], c.Scheduler.ExtraArgs),
		"dns":                         dns,
		"proxy":                       proxy,
		"certificatesDir":             "/etc/kubernetes/pki",
		"imageRepository":             repository,
		"encryptionAlgorithm":         c.Certificates.Algorithm,
		"certificateValidityPeriod":   c.Certificates.Validity,
		"caCertificateValidityPeriod": c.Certificates.AuthorityValidity,
	})
	if err != nil {
		return "", fmt.Errorf("cannot encode the kubeadm ClusterConfiguration: %w", err)
	}
	return string(b), nil
}

// etcd returns the etcd section of the ClusterConfiguration. It describes the local member, or the external endpoints
// if no control plane node runs a member.
func etcd(in Input) map[string]any {
	c := in.Cluster
	if e := c.Etcd.External; e.Wanted() {
		const dir = etcdmember.ExternalDir
		return map[string]any{"external": map[string]any{"endpoints": e.Endpoints, "caFile": dir + "/ca.crt",
			"certFile": dir + "/client.crt", "keyFile": dir + "/client.key"}}
	}

	// For kubeadm, members on dedicated hosts are an external etcd too.
	if !slices.ContainsFunc(c.With(v1alpha1.ControlPlane), c.HasMember) {
		var endpoints []string
		e := c.MainEtcd()
		for _, h := range e.Hosts {
			endpoints = append(endpoints, e.ClientURL(h))
		}
		return map[string]any{"external": map[string]any{
			"endpoints": endpoints, "caFile": credential.PKIDir + "/etcd/ca.crt",
			"certFile": credential.PKIDir + "/apiserver-etcd-client.crt", "keyFile": credential.PKIDir +
				"/apiserver-etcd-client.key",
		}}
	}

	local := imageMeta(in.Bundle, "etcd", repository)
	local["dataDir"] = c.Etcd.DataDir
	maps.Copy(local, program(Program{Args: in.Programs["etcd"].Args}, c.Etcd.ExtraArgs))
	return map[string]any{"local": local}
}

func networking(c *cluster.Cluster) map[string]any {
	return map[string]any{
		"dnsDomain":     c.Network.DNSDomain,
		"podSubnet":     strings.Join(c.Network.PodRanges, ","),
		"serviceSubnet": strings.Join(c.Network.ServiceRanges, ","),
	}
}

// program returns a kubeadm ControlPlaneComponent with Kubewright's flags and the user's. kubeadm lets these override
// its own flags of the same name.
func program(p Program, userArgs map[string]string) map[string]any {
	args := map[string][]string{}
	for name, value := range p.Args {
		args[name] = []string{value}
	}

	for name, value := range userArgs {
		args[name] = staticpod.Values(name, p.Args[name], value)
	}

	var list []any
	for _, name := range slices.Sorted(maps.Keys(args)) {
		for _, value := range args[name] {
			list = append(list, map[string]string{"name": name, "value": value})
		}
	}

	component := map[string]any{}
	if len(list) > 0 {
		component["extraArgs"] = list
	}
	if len(p.Volumes) > 0 {
		component["extraVolumes"] = p.Volumes
	}
	return component
}

// imageMeta returns a kubeadm ImageMeta with the fields in which the bundle's image differs from kubeadm's default. The
// argument name is the image's short name, such as "etcd".
func imageMeta(b *bundle.Set, name, defaultRepository string) map[string]any {
	meta := map[string]any{}
	image, found := b.Image(name)
	if !found {
		return meta // the component that runs the image reports that it is missing
	}
	if image.KubeadmTag != "" { // set only if kubeadm's default tag differs
		_, meta["imageTag"], _ = strings.Cut(path.Base(image.Name), ":")
	}
	if dir := path.Dir(image.Name); dir != defaultRepository {
		meta["imageRepository"] = dir
	}
	return meta
}
