package all_test

// flexVolume explains the differences from kubeadm that concern FlexVolume, which exist in only one minor version.
const flexVolume = "only kubeadm 1.35 mounts the drivers for FlexVolume, which is deprecated"

// keyUsage explains the differences from kubeadm that versions before 1.38 do not have.
const keyUsage = "kubeadm 1.38 omits key encipherment, which ECDSA keys cannot do; Kubewright issues the same " +
	"certificates for all versions"

// deliberate returns the table of differences from a kubeadm cluster, each with its reason. The page
// docs/reference/kubeadm-differences.md is generated from it, in this order.
func deliberate() []difference {
	const (
		etcd, apiServer, manager = "/etc/kubernetes/manifests/etcd.yaml",
			"/etc/kubernetes/manifests/kube-apiserver.yaml", "/etc/kubernetes/manifests/kube-controller-manager.yaml"
		kubelet, kubeletObject = "/var/lib/kubelet/config.yaml", "ConfigMap kube-system/kubelet-config"
		kubeadmConfig, proxy   = "ConfigMap kube-system/kubeadm-config", "ConfigMap kube-system/kube-proxy"
		coredns, token         = "Deployment kube-system/coredns", "Secret kube-system/bootstrap-token-abcdef"
		hash                   = "metadata.annotations[kubeadm.kubernetes.io/component-config.hash]"

		audit      = "kubeadm does not enable audit logging"
		encryption = "kubeadm does not encrypt data at rest in etcd"
		anonymous  = "kubeadm's API servers accept anonymous requests on all paths"
		serving    = "with kubeadm, kubelets use self-signed serving certificates, which clients cannot verify"
		pods       = "the Kubernetes default, set explicitly because the cluster file configures it"
		leads      = "the default rate limit delays a new leader's controllers"
		upgrade    = "`kubeadm upgrade` regenerates the manifest and needs these settings to preserve them"
		users      = "without the hash, kubeadm does not overwrite the configuration"
		ready      = "a new Pod receives DNS queries sooner"
		approver   = "approves the serving certificates of kubelets"
		enforcer   = "enforces NetworkPolicies, or warns that they are not enforced"
		flannel    = "the Pod network; kubeadm does not install one"
		metrics    = "resource metrics for \"kubectl top\" and autoscalers; kubeadm does not install them"
		backups    = "kubeadm does not take backups"
		removed    = "keeps removed hosts from registering, and from renewing their certificates"
		budget     = "node drains evict only one of these Pods at a time"

		signs, alsoEnciphers = "digital signature", "digital signature, key encipherment"
		userKeyUsage         = ".user.client-certificate-data.keyUsage"

		scheduler = "/etc/kubernetes/manifests/kube-scheduler.yaml"
		admission = "kubeadm sets no Pod Security defaults and no event rate limit"
		profiling = "required by the CIS benchmark: profiles reveal internals and use CPU"
		ciphers   = "allows only ciphers with forward secrecy and authenticated encryption"

		compaction = "old revisions are compacted even when no API server is running"
		shutdown   = "an API server stops within seconds, without aborting requests"
		graceful   = "Pods terminate gracefully when the host shuts down, critical ones last"
		owner      = "marks Kubewright's objects and their component"
		ownToken   = "each run creates its own token"
		recorded   = "Kubewright removes only the labels and taints that it set"
	)

	return []difference{
		{"/etc/kubernetes/audit-policy.yaml", "", "", whole, audit},
		{"/etc/kubernetes/authentication.yaml", "", "", whole, anonymous},
		{"/etc/kubernetes/encryption.yaml", "", "", whole, encryption},
		{"/etc/kubernetes/kubewright-admission.yaml", "", "", whole, admission},
		{"/etc/kubernetes/backup.key", "", "", whole, backups},
		{"/etc/kubernetes/pki/backup-etcd-client.crt", "", "", whole, backups},
		{"/etc/kubernetes/pki/backup-etcd-client.key", "", "", whole, backups},

		{"/etc/kubernetes/manifests/*.yaml", "metadata.annotations[kubewright.dev/manifest]", "", anyValue,
			"identifies the manifest that a Pod was started from"},

		{etcd, "--initial-cluster", "cp1=https://10.0.0.11:2380",
			"cp1=https://10.0.0.11:2380,cp2=https://10.0.0.12:2380,cp3=https://10.0.0.13:2380",
			"all members start together"},
		{etcd, "--listen-client-http-urls", "", "unixs:///http.sock",
			"heavy reads delay watches if a port serves both HTTP and gRPC (etcd issue 15402)"},
		{etcd, "spec.containers[etcd].startupProbe.httpGet.path", "/readyz", "/livez",
			"a new member is not ready until it has copied all data, and would be restarted after four minutes"},
		{etcd, "--quota-backend-bytes", "", "8589934592",
			"etcd's default of 2 GiB fills up quickly, and a full member rejects all writes"},
		{etcd, "--auto-compaction-mode", "", "periodic", compaction},
		{etcd, "--auto-compaction-retention", "", "8h", compaction},

		{apiServer, "--admission-control-config-file", "", "/etc/kubernetes/kubewright-admission.yaml", admission},
		{apiServer, "--enable-admission-plugins", "NodeRestriction", "NodeRestriction,EventRateLimit", admission},
		{apiServer, "spec.volumes[admission]", "", anyValue, admission},
		{apiServer, "spec.containers[kube-apiserver].volumeMounts[admission]", "", anyValue, admission},
		{apiServer, "--goaway-chance", "", "0.001",
			"rebalances clients after a restart; set only with several control planes"},
		{apiServer, "--profiling", "", "false", profiling},
		{apiServer, "--tls-cipher-suites", "", anyValue, ciphers},
		{apiServer, "--audit-policy-file", "", "/etc/kubernetes/audit-policy.yaml", audit},
		{apiServer, "--audit-log-path", "", "/var/log/kubernetes/audit/audit.log", audit},
		{apiServer, "--audit-log-maxage", "", "30", audit},
		{apiServer, "--audit-log-maxbackup", "", "10", audit},
		{apiServer, "--audit-log-maxsize", "", "100", audit},
		{apiServer, "--authentication-config", "", "/etc/kubernetes/authentication.yaml", anonymous},
		{apiServer, "--encryption-provider-config", "", "/etc/kubernetes/encryption.yaml", encryption},
		{apiServer, "--kubelet-certificate-authority", "", "/etc/kubernetes/pki/ca.crt", serving},
		{apiServer, "--shutdown-delay-duration", "", "3s", shutdown},
		{apiServer, "--shutdown-send-retry-after", "", "true", shutdown},
		{apiServer, "--shutdown-watch-termination-grace-period", "", "10s", shutdown},
		{apiServer, "spec.volumes[audit-logs]", "",
			`{"hostPath":{"path":"/var/log/kubernetes/audit","type":"DirectoryOrCreate"},"name":"audit-logs"}`, audit},
		{apiServer, "spec.volumes[audit-policy]", "",
			`{"hostPath":{"path":"/etc/kubernetes/audit-policy.yaml","type":"File"},"name":"audit-policy"}`, audit},
		{apiServer, "spec.volumes[authentication]", "",
			`{"hostPath":{"path":"/etc/kubernetes/authentication.yaml","type":"File"},"name":"authentication"}`,
			anonymous},
		{apiServer, "spec.volumes[encryption]", "",
			`{"hostPath":{"path":"/etc/kubernetes/encryption.yaml","type":"File"},"name":"encryption"}`, encryption},
		{apiServer, "spec.containers[kube-apiserver].volumeMounts[audit-logs]", "",
			`{"mountPath":"/var/log/kubernetes/audit","name":"audit-logs"}`, audit},
		{apiServer, "spec.containers[kube-apiserver].volumeMounts[audit-policy]", "",
			`{"mountPath":"/etc/kubernetes/audit-policy.yaml","name":"audit-policy","readOnly":true}`, audit},
		{apiServer, "spec.containers[kube-apiserver].volumeMounts[authentication]", "",
			`{"mountPath":"/etc/kubernetes/authentication.yaml","name":"authentication","readOnly":true}`, anonymous},
		{apiServer, "spec.containers[kube-apiserver].volumeMounts[encryption]", "",
			`{"mountPath":"/etc/kubernetes/encryption.yaml","name":"encryption","readOnly":true}`, encryption},

		{scheduler, "--profiling", "", "false", profiling},
		{scheduler, "--tls-cipher-suites", "", anyValue, ciphers},

		{manager, "--profiling", "", "false", profiling},
		{manager, "--tls-cipher-suites", "", anyValue, ciphers},
		{manager, "--kube-api-qps", "", "100", leads},
		{manager, "--kube-api-burst", "", "200", leads},
		{manager, "--node-cidr-mask-size", "", "24", pods},
		{manager, "spec.containers[kube-controller-manager].volumeMounts[flexvolume-dir]", anyValue, "", flexVolume},
		{manager, "spec.volumes[flexvolume-dir]", anyValue, "", flexVolume},

		{"/etc/kubernetes/pki/sa.pub", "permissions", "-rw-------", "-rw-r--r--",
			"the key is public, like the certificates"},
		{"/etc/kubernetes/pki/*.crt", "keyUsage", anyValue, anyValue, keyUsage},
		{"/etc/kubernetes/pki/etcd/*.crt", "keyUsage", anyValue, anyValue, keyUsage},
		{"/var/lib/kubelet/pki/kubelet-client-current.pem", "keyUsage", signs, alsoEnciphers, keyUsage},
		{"/etc/kubernetes/admin.conf", "users[kubernetes-admin]" + userKeyUsage,
			signs, alsoEnciphers, keyUsage},
		{"/etc/kubernetes/super-admin.conf", "users[kubernetes-super-admin]" + userKeyUsage,
			signs, alsoEnciphers, keyUsage},
		{"/etc/kubernetes/controller-manager.conf", "users[system:kube-controller-manager]" + userKeyUsage,
			signs, alsoEnciphers, keyUsage},
		{"/etc/kubernetes/scheduler.conf", "users[system:kube-scheduler]" + userKeyUsage,
			signs, alsoEnciphers, keyUsage},

		{kubelet, "permissions", "-rw-r--r--", "-rw-------",
			"only root needs to read it (CIS Kubernetes Benchmark 4.1.9)"},
		{kubelet, "cgroupDriver", "systemd", "", "the kubelet takes its cgroup driver from the container runtime"},
		{kubelet, "failSwapOn", "", "false", "the kubelet still starts if swap cannot be turned off"},
		{kubelet, "shutdownGracePeriod", "", "30s", graceful},
		{kubelet, "shutdownGracePeriodCriticalPods", "", "10s", graceful},
		{kubelet, "tlsCipherSuites", "", anyValue, ciphers},
		{kubelet, "maxPods", "", "110", pods},
		{kubelet, "serverTLSBootstrap", "", "true", serving},
		{"/var/lib/kubelet/kubeadm-flags.env", "--hostname-override", "", "cp1",
			"the node keeps its name if the hostname changes"},
		{"/var/lib/kubelet/kubeadm-flags.env", "--register-with-taints", "",
			"node-role.kubernetes.io/control-plane:NoSchedule", "no Pod can be scheduled before the taint is set"},

		{everyObject, "metadata.labels[app.kubernetes.io/managed-by]", "", "kubewright", owner},
		{everyObject, "metadata.labels[kubewright.dev/component]", "", anyValue, owner},

		{kubeadmConfig, "data.ClusterConfiguration.apiServer.extraArgs", "", anyValue, upgrade},
		{kubeadmConfig, "data.ClusterConfiguration.apiServer.extraVolumes", "", anyValue, upgrade},
		{kubeadmConfig, "data.ClusterConfiguration.controllerManager.extraArgs", "", anyValue, upgrade},
		{kubeadmConfig, "data.ClusterConfiguration.scheduler.extraArgs", "", anyValue, upgrade},
		{kubeadmConfig, "data.ClusterConfiguration.etcd.local.extraArgs", "", anyValue, upgrade},

		{kubeletObject, "data.kubelet.failSwapOn", "", "false",
			"the kubelet still starts if swap cannot be turned off"},
		{kubeletObject, "data.kubelet.tlsCipherSuites", "", anyValue, ciphers},
		{kubeletObject, "data.kubelet.maxPods", "", "110", pods},
		{kubeletObject, "data.kubelet.serverTLSBootstrap", "", "true", serving},
		{kubeletObject, hash, anyValue, "", users},

		{token, "stringData.expiration", "in 24h", "in 1h", ownToken},
		{token, "stringData.description", "", "The token that kubelets join with while Kubewright applies", ownToken},

		{"Node cp1", "metadata.annotations[kubewright.dev/labels]", "",
			"node-role.kubernetes.io/control-plane,node.kubernetes.io/exclude-from-external-load-balancers", recorded},
		{"Node cp1", "metadata.annotations[kubewright.dev/taints]", "",
			"node-role.kubernetes.io/control-plane:NoSchedule", recorded},

		{proxy, "data[config.conf].mode", "iptables", "nftables", "Kubernetes recommends it on newer kernels"},
		{proxy, hash, anyValue, "", users},
		{"DaemonSet kube-system/kube-proxy", "spec.template.metadata.annotations[kubewright.dev/configuration]", "",
			anyValue,
			"restarts the Pods when their configuration changes, which they do not detect themselves"},
		{"DaemonSet kube-system/kube-proxy", "spec.minReadySeconds", "", "12",
			"a crashing Pod would count as ready, so a bad setting would reach every node"},
		{"DaemonSet kube-system/kube-proxy", "spec.updateStrategy.rollingUpdate", "", `{"maxUnavailable":"10%"}`,
			"updating one node at a time takes hours with thousands of nodes"},

		{coredns, "spec.template.spec.containers[coredns].readinessProbe.periodSeconds", "", "2", ready},
		{coredns, "spec.template.spec.containers[coredns].readinessProbe.failureThreshold", "", "5", ready},
		{coredns, "spec.template.spec.topologySpreadConstraints", "", anyValue,
			"with only preferred anti-affinity, all Pods of a new cluster land on the first ready node and stay there"},
		{"PodDisruptionBudget kube-system/coredns", "", "", whole, budget},

		{"ConfigMap kube-system/kubewright-inventory", "", "", whole,
			"lists the expected nodes; kubelet serving certificates are approved against it"},
		{"Deployment kube-system/kubewright-approver", "", "", whole, approver},
		{"ServiceAccount kube-system/kubewright-approver", "", "", whole, approver},
		{"ClusterRole kubewright:approver", "", "", whole, approver},
		{"ClusterRoleBinding kubewright:approver", "", "", whole, approver},
		{"Role kube-system/kubewright:approver", "", "", whole, approver},
		{"RoleBinding kube-system/kubewright:approver", "", "", whole, approver},

		{"DaemonSet kube-system/kubewright-policy", "", "", whole, enforcer},
		{"ServiceAccount kube-system/kubewright-policy", "", "", whole, enforcer},
		{"ClusterRole kubewright:policy", "", "", whole, enforcer},
		{"ClusterRoleBinding kubewright:policy", "", "", whole, enforcer},
		{"ValidatingAdmissionPolicy kubewright-policy", "", "", whole, enforcer},
		{"ValidatingAdmissionPolicyBinding kubewright-policy", "", "", whole, enforcer},

		{"Namespace kube-flannel", "", "", whole, flannel},
		{"DaemonSet kube-flannel/kube-flannel-ds", "", "", whole, flannel},
		{"ConfigMap kube-flannel/kube-flannel-cfg", "", "", whole, flannel},
		{"ServiceAccount kube-flannel/flannel", "", "", whole, flannel},
		{"ClusterRole flannel", "", "", whole, flannel},
		{"ClusterRoleBinding flannel", "", "", whole, flannel},
		{"ValidatingAdmissionPolicy kubewright-flannel", "", "", whole, flannel},
		{"ValidatingAdmissionPolicyBinding kubewright-flannel", "", "", whole, flannel},

		{"ValidatingAdmissionPolicy kubewright-left", "", "", whole, removed},
		{"ValidatingAdmissionPolicyBinding kubewright-left", "", "", whole, removed},

		{"Deployment kube-system/metrics-server", "", "", whole, metrics},
		{"Service kube-system/metrics-server", "", "", whole, metrics},
		{"APIService v1beta1.metrics.k8s.io", "", "", whole, metrics},
		{"ServiceAccount kube-system/metrics-server", "", "", whole, metrics},
		{"ClusterRole system:metrics-server", "", "", whole, metrics},
		{"ClusterRole system:aggregated-metrics-reader", "", "", whole, metrics},
		{"ClusterRoleBinding system:metrics-server", "", "", whole, metrics},
		{"ClusterRoleBinding metrics-server:system:auth-delegator", "", "", whole, metrics},
		{"RoleBinding kube-system/metrics-server-auth-reader", "", "", whole, metrics},
		{"PodDisruptionBudget kube-system/metrics-server", "", "", whole, budget},
	}
}
