package importer

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/importer/upstream"
)

// The starts of small sources, which the cases extend.
const (
	kubeadmStart = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"
	initStart    = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n"
	kubeletStart = "---\napiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"
	proxyStart   = "---\napiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\n"
	rkeStart     = "nodes:\n- {address: 192.0.2.11, user: ops, role: [controlplane, etcd, worker]}\n"
	k0sStart     = "apiVersion: k0sctl.k0sproject.io/v1beta1\nkind: Cluster\nspec:\n  hosts:\n" +
		"  - {role: single, ssh: {address: 192.0.2.11}}\n"
	k0sSpec        = k0sStart + "  k0s:\n    config:\n      spec:\n        "
	kubesprayStart = "[kube_control_plane]\none ansible_host=192.0.2.11\n[etcd]\none\n" +
		"[kube_node]\none\ntwo ansible_host=192.0.2.21\n[all:vars]\n"
	kubekeyHosts = "apiVersion: kubekey.kubesphere.io/v1alpha2\nkind: Cluster\nmetadata: {name: shop}\nspec:\n" +
		"  hosts:\n  - {name: n1, address: 192.0.2.11, internalAddress: 192.0.2.11, user: ops}\n" +
		"  - {name: n2, address: 192.0.2.12, user: ops}\n  "
	kubekeyStart = kubekeyHosts + "roleGroups: {etcd: [n1], control-plane: [n1], worker: [n1, n2]}\n  "
)

// importCase is a source whose result must be valid. Texts are compared with white space collapsed.
type importCase struct {
	name, source    string
	planes, workers string   // addresses for the flags
	has, lacks      []string // texts in the settings of the cluster file
	says, omits     []string // texts in the notes and the keys that were not carried over
	complete        bool     // no key is reported as not carried over
}

func texts(all ...string) []string { return all }

var importCases = []importCase{
	// Results that are valid must also work.
	{name: "kubeadm without kube-proxy", source: kubeadmStart + "proxy: {disabled: true}",
		planes: "192.0.2.11", workers: "192.0.2.21", has: texts("plugin: none", "disabled: true"),
		says: texts("such as Cilium"), complete: true},
	{name: "kubeadm skips kube-proxy", source: initStart + "skipPhases: [addon/kube-proxy]\n" + proxyStart +
		"mode: ipvs", planes: "192.0.2.11", has: texts("plugin: none"), lacks: texts("ipvs"), complete: true},
	{name: "k0s without kube-proxy", source: k0sSpec + "network: {provider: calico, kubeProxy: {disabled: true}}",
		lacks: texts("disabled"), says: texts("kube-proxy stays enabled")},
	{name: "kubespray without kube-proxy", source: kubesprayStart + "kube_proxy_remove=true",
		has: texts("mode: ipvs"), lacks: texts("disabled"), says: texts("kube-proxy stays enabled")},
	{name: "Cilium replaces kube-proxy", source: kubesprayStart + "kube_network_plugin=cilium\n" +
		"cilium_kube_proxy_replacement=strict\nweave_mtu=1376", complete: true, lacks: texts("portmap"),
		has: texts("disabled: true", "kubeProxyReplacement: true", `k8sServiceHost: "api.kubernetes.internal"`,
			"k8sServicePort: 6443")},
	{name: "KubeKey with Cilium", source: kubekeyStart + "network: {plugin: cilium}", complete: true,
		has: texts("plugin: none", "provides: network", "portmap"), omits: texts("install your network plugin")},
	{name: "another plugin gets no chart", source: kubekeyStart + "network: {plugin: kubeovn}",
		lacks: texts("charts"), says: texts("install your network plugin")},
	{name: "KubeKey without kube-proxy", source: kubekeyStart + "kubernetes: {disableKubeProxy: true}",
		lacks: texts("disabled"), says: texts("kube-proxy stays enabled")},
	{name: "kubespray scales CoreDNS", source: kubesprayStart + "dns_min_replicas=3\ndns_nodes_per_replica=8",
		has: texts("replicas: 3", "nodesPerReplica: 8"), complete: true},
	{name: "RKE scales CoreDNS", source: rkeStart + "dns: {linear_autoscaler_params: {min: 1, nodes_per_replica: 4}}",
		has: texts("nodesPerReplica: 4"), lacks: texts("replicas: 1"), complete: true},
	{name: "KubeKey's /etc/hosts", source: kubekeyStart +
		`dns: {nodeEtcHosts: "# storage\n192.0.2.50 NFS.example.com nfs\n192.0.2.51 ntp # clock\n"}`,
		has: texts("ip: 192.0.2.50", "nfs.example.com", "ip: 192.0.2.51"), lacks: texts("clock"), complete: true},
	{name: "KubeKey's /etc/hosts with invalid lines", source: kubekeyStart +
		`dns: {nodeEtcHosts: "127.0.0.1 localhost\nnowhere a\n192.0.2.52\n192.0.2.51 ntp\n"}`,
		has: texts("ip: 192.0.2.51"), lacks: texts("localhost", "nowhere", "192.0.2.52"), says: texts("nodeEtcHosts")},
	{name: "one host's address", planes: "192.0.2.11 192.0.2.12 192.0.2.13",
		source: kubeadmStart + "scheduler: {extraArgs: [{name: bind-address, value: 192.0.2.11}]}",
		lacks:  texts("bind-address"), says: texts("belongs to one host")},
	{name: "one host's values in RKE", source: rkeStart + "services:\n" +
		"  kubeproxy: {extra_args: {bind-address: 192.0.2.11}}\n  kubelet: {extra_args: {provider-id: i-1}}\n" +
		"  scheduler: {extra_args: {bind-address: 0.0.0.0}}",
		has: texts("bind-address: 0.0.0.0"), lacks: texts("bindAddress", "providerID")},
	{name: "AlwaysPullImages", source: rkeStart + "services: {kube-api: {always_pull_images: true}}",
		lacks: texts("AlwaysPull"), says: texts("bundle push")},
	{name: "no worker", source: kubeadmStart, planes: "192.0.2.11", says: texts("No host has the role worker")},

	// Values that Kubernetes has removed.
	{name: "removed gate", planes: "192.0.2.11", source: kubeadmStart + "kubernetesVersion: v1.19.4\n" + proxyStart +
		"featureGates: {EndpointSliceProxying: true}", lacks: texts("featureGates"),
		says: texts("v1.37 has no feature gate EndpointSliceProxying: it was removed")},
	{name: "removed flags, gates and plugins", source: rkeStart + "services:\n" +
		"  kube-api: {extra_args: {feature-gates: 'RemoveSelfLink=false,APIServerIdentity=true', target-ram-mb: 1,\n" +
		"    enable-admission-plugins: 'PodPreset,PodNodeSelector',\n" +
		"    disable-admission-plugins: PersistentVolumeLabel}}\n" +
		"  etcd: {extra_args: {experimental-compaction-batch-limit: 9}}\n" +
		"  kubelet: {extra_args: {feature-gates: DynamicKubeletConfig=true, image-pull-progress-deadline: 1m}}",
		has:   texts("feature-gates: APIServerIdentity=true", "plugins: PodNodeSelector"),
		lacks: texts("SelfLink", "target-ram", "PodPreset", "VolumeLabel", "compaction", "Dynamic", "Deadline"),
		says: texts("gate RemoveSelfLink", "PodPreset was removed", "use compaction-batch-limit",
			"kubelet has no such flag")},
	{name: "flag of the chosen version", source: rkeStart + "kubernetes_version: v1.36.4\n" +
		"services: {etcd: {extra_args: {experimental-compaction-batch-limit: 9}}}", complete: true},
	{name: "locked gate", source: kubesprayStart + `kube_feature_gates=["InPlacePodVerticalScaling=false"]`,
		lacks: texts("InPlace"), says: texts("locked the feature gate InPlacePodVerticalScaling to true")},
	{name: "k0s gates", source: k0sSpec + "featureGates: [{name: TTLAfterFinished, enabled: true}, " +
		"{name: APIServerIdentity, components: [kube-apiserver]}]", has: texts("APIServerIdentity=false"),
		lacks: texts("TTL", "kubelet"), says: texts("gate TTLAfterFinished")},

	// Choices are noted.
	{name: "endpoint on another port", source: kubeadmStart + "controlPlaneEndpoint: 192.0.2.10:9443",
		planes: "192.0.2.11", workers: "192.0.2.21", has: texts("local: true"), says: texts("endpoint.local is true")},
	{name: "KubeKey's endpoint on another port", has: texts("kind: external", "port: 8443"), complete: true,
		source: kubekeyStart + "controlPlaneEndpoint: {address: 192.0.2.10, port: 8443, domain: lb.kubesphere.local}",
		says:   texts("endpoint.local is true")},
	{name: "version label", source: kubeadmStart + "kubernetesVersion: stable-1.36", planes: "192.0.2.11",
		has: texts("v1.36.4"), says: texts("newest supported patch"), complete: true},
	{name: "minor version", source: kubesprayStart + "kube_version=1.36", has: texts("v1.36.4"), complete: true},
	{name: "other patch", source: kubekeyStart + "kubernetes: {version: v1.36.1-k3s}", has: texts("v1.36.4"),
		says: texts("newest supported patch", "K3s", "does not support this Kubernetes version")},
	{name: "changed names", source: "cluster_name: A_b\nnodes: [{address: 192.0.2.1, hostname_override: N_1, " +
		"role: [controlplane]}]", has: texts("name: a-b", "name: n-1"), says: texts("DNS label", "valid Node names")},

	// Results validate.
	{name: "two etcd members", source: rkeStart + "- {address: 192.0.2.12, role: [controlplane, etcd, worker]}",
		has:  texts("roles: [control-plane, etcd, worker]", "192.0.2.12, roles: [control-plane, worker]"),
		says: texts("etcd runs on 1 of the source's 2 etcd hosts, and not on cp2")},
	{name: "four control plane nodes", source: kubeadmStart, planes: "192.0.2.11 192.0.2.12 192.0.2.13 192.0.2.14",
		has: texts("192.0.2.13, roles: [control-plane, etcd]", "192.0.2.14, roles: [control-plane]")},
	{name: "two k0s controllers", source: k0sStart + "  - {role: controller, ssh: {address: 192.0.2.12}}",
		says: texts("not on cp2")},
	{name: "nine dedicated etcd hosts", source: "[kube_control_plane]\na\n[etcd]\ne[1:9]\n", has: texts("e7"),
		lacks: texts("e8"), says: texts("not on e8, e9")},
	{name: "etcd on a worker", source: kubekeyHosts + "roleGroups: {etcd: [n1, n2], master: [n2], worker: [n1]}",
		has: texts("roles: [worker]", "roles: [control-plane, etcd]")},
	{name: "host bits", source: kubeadmStart + "networking: {podSubnet: 10.244.1.0/16}", planes: "192.0.2.11",
		has: texts("[10.244.0.0/16]"), says: texts("without host bits"), complete: true},
	{name: "a host that is named like its group", source: "[kube_control_plane]\netcd\n[etcd]\netcd\n[kube_node]\netcd",
		has: texts("name: etcd")},

	// Ordinary files are converted.
	{name: "KubeKey", source: kubekeyStart, complete: true, has: texts("name: shop", "user: ops", "plugin: calico",
		"{name: n1, address: 192.0.2.11, roles: [control-plane, etcd, worker]}", "encapsulation: ipip")},
	{name: "KubeKey v1alpha1", source: strings.Replace(kubekeyStart, "v1alpha2", "v1alpha1", 1) +
		"kubernetes: {clusterName: shop.local, imageRepo: kubesphere}\n  controlPlaneEndpoint: " +
		`{domain: lb.kubesphere.local, address: "", port: "6443"}`, has: texts("dnsDomain: shop.local"),
		lacks: texts("endpoint"), complete: true},
	{name: "KubeKey's ranges", source: kubekeyHosts + `roleGroups: {master: [n1], worker: ["n[01:03]"]}`,
		has: texts("192.0.2.12, roles: [worker]"), says: texts("not in spec.hosts")},
	{name: "KubeKey's external etcd", source: kubekeyStart +
		"etcd: {type: external, external: {endpoints: ['https://192.0.2.31:2379']}}",
		has: texts("roles: [control-plane, worker]", "ca: etcd-ca.crt"), complete: true},
	{name: "KubeKey's plain HTTP", source: kubekeyStart + "registry: {auths: {r.example: {plainHTTP: true}}}",
		has: texts("http://r.example"), complete: true},
	{name: "k0s.yaml", source: "apiVersion: k0s.k0sproject.io/v1beta1\nkind: Cluster\nspec: {api: {port: 7443}}",
		planes: "192.0.2.11", has: texts("port: 7443"), complete: true},

	// Reasons are true, and advice works.
	{name: "untainted", source: initStart + "nodeRegistration: {taints: []}\n---\n" + kubeadmStart,
		planes: "192.0.2.11", has: texts("roles: [control-plane, worker]"), complete: true},
	{name: "the endpoint is the only control plane node", lacks: texts("endpoint"), complete: true,
		source: kubesprayStart + `loadbalancer_apiserver={"address": "192.0.2.11", "port": 6443}`},
	{name: "the endpoint is a worker", source: kubekeyStart + "controlPlaneEndpoint: {address: 192.0.2.12, port: 443}",
		lacks: texts("endpoint"), says: texts("one of the hosts"), omits: texts("missing", "local is true")},
	{name: "invalid endpoint", source: kubesprayStart + `loadbalancer_apiserver={"address": "lb", "port": 6443}`,
		says: texts(`"lb" is invalid`), omits: texts("missing")},
	{name: "username for user", has: texts("username: ops", "passwordEnv"), says: texts("Set the environment variable"),
		source: rkeStart + "private_registries: [{url: images.example.org, username: ops, password: made-up}]"},
	{name: "login without a user", source: rkeStart + "private_registries: [{url: r.example, password: made-up}]",
		says: texts("needs credentials with a username"), omits: texts("see the notes")},

	// Add-ons and settings that have fields of their own.
	{name: "RKE's default ingress", source: rkeStart, has: texts("ingress: enabled: true"), says: texts("Traefik")},
	{name: "RKE without ingress", source: rkeStart + "ingress: {provider: none}", lacks: texts("ingress")},
	{name: "kubelet flags without a configuration field", complete: true, source: rkeStart +
		"services: {kubelet: {extra_args: {root-dir: /data/kubelet/, housekeeping-interval: 30s}}}",
		has: texts("rootDir: /data/kubelet", "extraArgs: housekeeping-interval: 30s")},
	{name: "kubespray's add-ons", complete: true, source: kubesprayStart + "ingress_nginx_enabled=True\n" +
		"local_path_provisioner_enabled=True\nlocal_path_provisioner_claim_root=/data/volumes/\n" +
		"metallb_enabled=True\nmetallb_protocol=layer2\nmetallb_ip_range=['192.0.2.200-192.0.2.210']",
		has:  texts("ingress: enabled: true", "enabled: true directory: /data/volumes", "192.0.2.200-192.0.2.210"),
		says: texts("--with metallb", "--with traefik", "--with local-storage")},
	{name: "MetalLB's pools", source: kubesprayStart + "metallb_enabled=True\nmetallb_config={'layer2': ['a', 'b'], " +
		"'address_pools': {'a': {'ip_range': ['192.0.2.64/28']}, 'bgp': {'ip_range': ['192.0.2.80/28']}, " +
		"'b': {'ip_range': ['192.0.2.96/28'], 'auto_assign': False}}}",
		has: texts("addresses: [192.0.2.64/28]"), says: texts("in layer 2 mode")},
	{name: "MetalLB with BGP", lacks: texts("loadBalancer"), says: texts("in layer 2 mode"), source: kubesprayStart +
		"metallb_enabled=True\nmetallb_protocol=bgp\nmetallb_ip_range=['192.0.2.64/28']"},

	// Defaults, zeros and disabled add-ons are not needed.
	{name: "RKE's defaults", complete: true, source: rkeStart + "services:\n  etcd: {uid: 0, gid: 0}\n" +
		"  kubelet: {cluster_dns_server: 10.43.0.10}\ningress: {http_port: 0, https_port: 0}\n" +
		"bastion_host: {address: '', ignore_proxy_env_vars: false}\nsystem_images: {etcd: rancher/etcd:v3}"},
	{name: "RKE's disabled add-ons", complete: true, lacks: texts("replicas", "s3"), source: rkeStart +
		"ingress: {provider: none, options: {a: b}}\nmonitoring: {provider: none, replicas: 2}\n" +
		"services: {etcd: {backup_config: {enabled: false, s3backupconfig: {bucket_name: b, secret_key: x}}}}"},
	{name: "another DNS address", source: rkeStart + "services: {kubelet: {cluster_dns_server: 10.43.0.3}}",
		lacks: texts("clusterDNS"), says: texts("tenth address")},
	{name: "kubespray's known and disabled settings", source: kubesprayStart + "metrics_server_enabled=True\n" +
		"metrics_server_replicas=3\nkubelet_rotate_server_certificates=True\nmetallb_enabled=False\n" +
		"metallb_protocol=layer2\nntp_enabled=False\nntp_servers=[\"time.example.org iburst\"]\n" +
		"cluster_name=shop.example.org\ndns_domain=\"{{ cluster_name }}\"\nndots=2", complete: true,
		has: texts("replicas: 3", "dnsDomain: shop.example.org"), lacks: texts("timeSync")},
	{name: "kubespray's changed settings", source: kubesprayStart + "ntp_enabled=True\nndots=5\n" +
		"ntp_servers=[\"time.example.org iburst\"]\nkubelet_fail_swap_on=False",
		has: texts("servers: [time.example.org]"), says: texts("ndots", "kubelet_fail_swap_on")},
	{name: "kubeadm's printed defaults", planes: "192.0.2.11", complete: true, source: initStart +
		"localAPIEndpoint: {advertiseAddress: 1.2.3.4}\n---\n" + kubeadmStart + "imageRepository: registry.k8s.io\n" +
		kubeletStart + "clusterDNS: [10.96.0.10]\nshutdownGracePeriod: 0s\nlogging: {flushFrequency: 0}\n" +
		proxyStart + "udpIdleTimeout: 0s\nconntrack: {maxPerCore: 0}",
		has: texts("maxPerCore: 0"), lacks: texts("kubelet")},
	{name: "k0s's printed defaults", complete: true, source: k0sSpec + "{installConfig: {users: {etcdUser: etcd}}, " +
		"network: {kuberouter: {autoMTU: true, mtu: 0}}, extensions: {storage: {type: external_storage}}}"},
	{name: "one line for an item", says: texts("source:3: ingress"), omits: texts("ingress.options"),
		source: rkeStart + "ingress: {options: {a: b, c: d}}"},
}

func (c importCase) input() Input {
	in := input(c.source)
	for address := range strings.FieldsSeq(c.planes) {
		in.ControlPlanes = append(in.ControlPlanes, draft.Host{Address: address})
	}
	for address := range strings.FieldsSeq(c.workers) {
		in.Workers = append(in.Workers, draft.Host{Address: address})
	}
	return in
}

func TestCases(t *testing.T) {
	for _, c := range importCases {
		t.Run(c.name, func(t *testing.T) {
			r := convert(t, c.input())
			checkReport(t, r)
			if len(r.Problems) > 0 || (c.complete && r.Count(NotCarried) > 0) {
				t.Errorf("%d keys were not carried over; problems: %v", r.Count(NotCarried), r.Problems)
			}

			expect := func(text string, present, absent []string) {
				text = strings.Join(strings.Fields(text), " ")
				for _, part := range slices.Concat(present, absent) {
					if found := strings.Contains(text, part); found != slices.Contains(present, part) {
						t.Errorf("%q found: %t", part, found)
					}
				}
			}

			expect(settings(r), c.has, c.lacks)
			expect(r.Summary(), c.says, c.omits)
			if t.Failed() {
				t.Log("\n" + r.Content)
			}
		})
	}
}

func TestAdviceForOtherFiles(t *testing.T) {
	for source, want := range map[string]string{
		"apiVersion: kubekey.kubesphere.io/v1\nkind: Inventory\nspec: {hosts: {a: {}}}": "KubeKey 4",
		"apiVersion: kubekey.kubesphere.io/v1\nkind: Config":                            "kubewright init",
		"apiVersion: kubeone.k8c.io/v1beta2\nkind: KubeOneCluster":                      "kubewright init",
		"apiVersion: v1\nkind: ConfigMap\ndata: {ClusterConfiguration: 'a: b'}":         "jsonpath",
		"kube_version: v1.36.4":  "import the inventory",
		"tls-san: [api.example]": "RKE2 or K3s",
	} {
		_, err := Convert(input(source))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "--format") {
			t.Errorf("%q: %v; want %q", source, err, want)
		}
	}
}

// checkWorks checks that a valid result has none of the faults that are known to break a cluster.
func checkWorks(t *testing.T, r *Report) {
	t.Helper()
	c, err := v1alpha1.Parse("", []byte(r.Content))
	if err != nil {
		return
	}
	if c.KubeProxy.Disabled && c.Network.Plugin != v1alpha1.NoPlugin {
		t.Errorf("nothing replaces kube-proxy:\n%s", r.Content)
	}

	version := upstream.MinorOf(c.KubernetesVersion)
	for flag := range c.APIServer.ExtraArgs {
		if problem := version.FlagProblem("kube-apiserver", flag); problem != "" {
			t.Errorf("the imported file keeps the unusable API server flag %s: %s:\n%s", flag, problem, r.Content)
		}
	}
}
