package etcd

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	quantity "k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
	"github.com/kubewright/kubewright/internal/rotation"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// pod is a member as kubeadm 1.37 runs it (GetEtcdPodSpec in cmd/kubeadm/app/phases/etcd/local.go), with flags.
func pod(c *cluster.Cluster, e cluster.EtcdCluster, h v1alpha1.Host, own map[string]string, image string) corev1.Pod {
	annotations := map[string]string{}
	if !e.Events() { // by which kubeadm finds members of the main one
		annotations["kubeadm.kubernetes.io/etcd.advertise-client-urls"] = e.ClientURL(h)
	}
	asked := staticpod.Endpoint{Scheme: corev1.URISchemeHTTP, Host: cluster.LoopbackOf(h)}
	return staticpod.Pod(corev1.Container{
		Name:    e.Name,
		Command: staticpod.Command("etcd", own, c.Etcd.ExtraArgs),
		Image:   image,
		Resources: staticpod.Requests(map[corev1.ResourceName]string{corev1.ResourceCPU: "100m",
			corev1.ResourceMemory: "100Mi"}),
		LivenessProbe:  asked.Liveness("/livez"),
		ReadinessProbe: asked.Readiness("/readyz"),
		// Not /readyz: a learner is not ready before it votes, and one with much to copy would be restarted meanwhile.
		StartupProbe: asked.Startup("/livez"),
		Ports:        staticpod.Port(int32(e.MetricsPort)),
	}, component.OptionsOf(c, "etcd").Mounts(c, h,
		staticpod.Mount{Name: "etcd-data", Path: e.DataDir, Type: corev1.HostPathDirectoryOrCreate, Writable: true},
		staticpod.Mount{Name: "etcd-certs", Path: pkiDir, Type: corev1.HostPathDirectoryOrCreate, Writable: true},
	), annotations)
}

// manifest is the file of a Pod. An image of the same name with other content is another Pod.
func manifest(in component.Context, h v1alpha1.Host, pod corev1.Pod,
	image bundle.Part) (files.File, resource.Probe, error) {
	component.MarkKeys(&pod, in.Keys.Accepts(rotation.Etcd))
	return staticpod.Manifest(pod,
		append(component.OptionsOf(in.Cluster, "etcd").Digests(in.Cluster, h), image.Content())...)
}

// flags are kubeadm's (getEtcdCommand), and what the cluster file says of quota and compaction. Joins are all members
// of the cluster that it comes to; empty if there is none yet.
func flags(c *cluster.Cluster, e cluster.EtcdCluster, h v1alpha1.Host, found facts.Etcd,
	joins string) (map[string]string, error) {
	flags := map[string]string{
		"name":                           h.Name,
		"listen-client-urls":             e.LocalURL(h) + "," + e.ClientURL(h),
		"advertise-client-urls":          e.ClientURL(h),
		"listen-peer-urls":               e.PeerURL(h),
		"initial-advertise-peer-urls":    e.PeerURL(h),
		"data-dir":                       e.DataDir,
		"cert-file":                      file(e, "server.crt"),
		"key-file":                       file(e, "server.key"),
		"trusted-ca-file":                pkiDir + "/ca.crt",
		"client-cert-auth":               "true",
		"peer-cert-file":                 file(e, "peer.crt"),
		"peer-key-file":                  file(e, "peer.key"),
		"peer-trusted-ca-file":           pkiDir + "/ca.crt",
		"peer-client-cert-auth":          "true",
		"snapshot-count":                 "10000",
		"listen-metrics-urls":            e.MetricsURL(h),
		"feature-gates":                  features,
		"watch-progress-notify-interval": "5s",
		// kubeadm's first member is alone, and others join it one by one; these start at once.
		"initial-cluster": initialCluster(e),
	}
	own, err := OwnFlags(c)
	if err != nil {
		return nil, err
	}
	maps.Copy(flags, own)
	if e.Events() {
		flags["initial-cluster-token"] = e.Name // what came of the same first members has other IDs by it
	}
	switch {
	case found.Log && found.InitialCluster != "":
		// it counts only while there is no data, and any other byte would restart the member
		flags["initial-cluster"] = found.InitialCluster
		if found.InitialClusterState != "" {
			flags["initial-cluster-state"] = found.InitialClusterState
		}
	case joins != "":
		flags["initial-cluster"], flags["initial-cluster-state"] = joins, "existing"
	}
	return flags, nil
}

// OwnFlags are those that kubeadm leaves to etcd: it has a quota of 2 GiB, the API server alone compacts, and one port
// serves gRPC and HTTP. They are the same on all hosts.
func OwnFlags(c *cluster.Cluster) (map[string]string, error) {
	quota, err := quantity.ParseQuantity(c.Etcd.Quota)
	if err != nil {
		return nil, fmt.Errorf("etcd.quota is %q: %w", c.Etcd.Quota, err)
	}
	flags := map[string]string{
		"quota-backend-bytes":       strconv.FormatInt(quota.Value(), 10),
		"auto-compaction-mode":      c.Etcd.CompactionMode,
		"auto-compaction-retention": c.Etcd.CompactionRetention,
		// A port that serves HTTP besides gRPC has watches wait while much is read (etcd's issue 15402), and takes more
		// work. No part of a cluster asks by HTTP, so that is led to a socket within the container.
		"listen-client-http-urls": "unixs:///http.sock",
	}
	if _, given := c.Etcd.ExtraArgs["feature-gates"]; given {
		flags["feature-gates"] = features // kubeadm's own, which those of the cluster file are added to
	}
	return flags, nil
}

// features are those that members have by kubeadm.
const features = "InitialCorruptCheck=true"

// initialCluster are all members and where they find each other.
func initialCluster(e cluster.EtcdCluster) string {
	var members []string
	for _, h := range e.Hosts {
		members = append(members, h.Name+"="+e.PeerURL(h))
	}
	return strings.Join(members, ",")
}

// answers asks a member whether it is ready, which it is only with most of the others.
func answers(e cluster.EtcdCluster, h v1alpha1.Host) resource.Probe {
	return systemd.HTTPAnswers{Name: e.Name, URL: e.MetricsURL(h) + "/readyz"}
}
