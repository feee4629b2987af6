package etcd

import (
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	quantity "k8s.io/apimachinery/pkg/api/resource"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/keyuse"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// pod returns a member's static Pod with the given flags, modeled on kubeadm 1.37 (GetEtcdPodSpec in
// cmd/kubeadm/app/phases/etcd/local.go).
func pod(c *cluster.Cluster, e cluster.EtcdCluster, h v1alpha1.Host, etcdFlags map[string]string,
	image string) corev1.Pod {
	annotations := map[string]string{}
	if !e.Events() { // kubeadm finds the members of the main etcd by this annotation
		annotations["kubeadm.kubernetes.io/etcd.advertise-client-urls"] = e.ClientURL(h)
	}

	endpoint := staticpod.Endpoint{Scheme: corev1.URISchemeHTTP, Host: cluster.LoopbackOf(h)}
	return staticpod.Pod(corev1.Container{
		Name:    e.Name,
		Command: staticpod.Command("etcd", etcdFlags, c.Etcd.ExtraArgs),
		Image:   image,
		Resources: staticpod.Requests(map[corev1.ResourceName]string{corev1.ResourceCPU: "100m",
			corev1.ResourceMemory: "100Mi"}),
		LivenessProbe:  endpoint.Liveness("/livez"),
		ReadinessProbe: endpoint.Readiness("/readyz"),
		// Not /readyz: a learner is not ready until it is promoted, and would be restarted while it copies a large
		// database.
		StartupProbe: endpoint.Startup("/livez"),
		Ports:        staticpod.Port(int32(e.MetricsPort)),
	}, component.OptionsOf(c, "etcd").Mounts(c, h,
		staticpod.Mount{Name: "etcd-data", Path: e.DataDir, Type: corev1.HostPathDirectoryOrCreate, Writable: true},
		staticpod.Mount{Name: "etcd-certs", Path: pkiDir, Type: corev1.HostPathDirectoryOrCreate, Writable: true},
	), annotations)
}

// manifest returns the manifest file for a Pod and a probe that checks that the Pod runs. The Pod is replaced if the
// image content changes, even under the same name.
func manifest(in component.Context, h v1alpha1.Host, pod corev1.Pod,
	image bundle.Part) (files.File, staticpod.Runs, error) {
	keyuse.Mark(&pod, in.Keys.Accepts(rotation.Etcd))
	pod.Spec.SecurityContext.SELinuxOptions = component.HostFilesAccess(in.Cluster)

	options := component.OptionsOf(in.Cluster, "etcd")
	file, runs, err := staticpod.Manifest(pod, append(options.Digests(in.Cluster, h), image.Content())...)
	file.KeepEdits = options.WhereToSet()
	return file, runs, err
}

// flags returns kubeadm's flags (getEtcdCommand) plus the quota and compaction settings from the cluster file. current
// describes the member's existing data. joinCluster is the --initial-cluster value for joining an existing cluster, or
// "" when bootstrapping.
func flags(c *cluster.Cluster, e cluster.EtcdCluster, h v1alpha1.Host, current facts.Etcd,
	joinCluster string) (map[string]string, error) {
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
		// kubeadm starts one member and joins the others one by one. Here all founding members start together.
		"initial-cluster": initialCluster(e),
	}

	addedFlags, err := OwnFlags(c)
	if err != nil {
		return nil, err
	}
	maps.Copy(flags, addedFlags)
	if a := c.Etcd.MetricsAddress; a != "" {
		flags["listen-metrics-urls"] = "http://" + net.JoinHostPort(a, strconv.Itoa(e.MetricsPort))
	}
	if e.Events() {
		// gives different IDs from a main etcd with the same founding members
		flags["initial-cluster-token"] = e.Name
	}

	switch {
	case current.Log && current.InitialCluster != "":
		// etcd ignores these flags once it has data. Keep them, because any change would restart the member.
		flags["initial-cluster"] = current.InitialCluster
		if current.InitialClusterState != "" {
			flags["initial-cluster-state"] = current.InitialClusterState
		}
	case joinCluster != "":
		flags["initial-cluster"] = joinCluster
		flags["initial-cluster-state"] = "existing"
	}
	return flags, nil
}

// OwnFlags returns the etcd flags that Kubewright sets and kubeadm does not. By default etcd has a 2 GiB quota, leaves
// compaction to the API server, and serves gRPC and HTTP on one port. The flags are the same on all hosts.
func OwnFlags(c *cluster.Cluster) (map[string]string, error) {
	quota, err := quantity.ParseQuantity(c.Etcd.Quota)
	if err != nil {
		return nil, fmt.Errorf("invalid etcd.quota %q: %w", c.Etcd.Quota, err)
	}

	flags := map[string]string{
		"quota-backend-bytes":       strconv.FormatInt(quota.Value(), 10),
		"auto-compaction-mode":      c.Etcd.CompactionMode,
		"auto-compaction-retention": c.Etcd.CompactionRetention,
		// Serving HTTP and gRPC on one port starves watches under heavy reads (etcd issue 15402) and costs more CPU. No
		// cluster component uses HTTP, so it is moved to a socket inside the container.
		"listen-client-http-urls": "unixs:///http.sock",
	}

	if _, given := c.Etcd.ExtraArgs["feature-gates"]; given {
		flags["feature-gates"] = features // kubeadm's gates, into which the user's are merged
	}
	return flags, nil
}

// features are the etcd feature gates that kubeadm sets.
const features = "InitialCorruptCheck=true"

// initialCluster returns the --initial-cluster value that lists all members and their peer URLs.
func initialCluster(e cluster.EtcdCluster) string {
	members := lists.Map(e.Hosts, func(h v1alpha1.Host) string { return h.Name + "=" + e.PeerURL(h) })
	return strings.Join(members, ",")
}

// readyProbe returns a probe for a member's /readyz, which succeeds only with quorum.
func readyProbe(e cluster.EtcdCluster, h v1alpha1.Host) resource.Probe {
	return systemd.HTTPAnswers{Name: e.Name, URL: e.MetricsURL(h) + "/readyz", Recovery: systemd.Recovery{
		// A member responds to an unknown path at once, even without a quorum.
		Restart: staticpod.RestartHung(e.Name, e.MetricsURL(h)+"/"), Advice: component.UnhealthyPodAdvice}}
}
