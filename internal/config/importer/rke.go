package importer

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/config/importer/upstream"
)

// rke converts an RKE 1 cluster.yml (RancherKubernetesEngineConfig).
func (c *conversion) rke(doc *node) {
	for _, n := range doc.get("nodes").children() {
		apply(c.file.at("hosts").next(), n, rkeNode()...)
	}

	apply(c.file, doc, c.rkeCluster()...)
	c.assumeCIDRs("10.42.0.0/16", "10.43.0.0/16")
	c.assume("network.plugin=flannel network.policy=true", "equivalent to Canal, RKE's default")
	if c.uses("calico") {
		c.assume("network.calico.encapsulation=ipip", "RKE's default, kept instead of Kubewright's vxlan")
	}

	c.note("The container runtime is containerd, Kubewright's default, instead of Docker. To keep using the Docker " +
		"installed on the hosts, set runtime: {name: docker, docker: {external: true}}.")
	if doc.get("ingress.provider").empty() {
		c.assume("addons.ingress.enabled=true", "RKE installs an ingress controller by default")
	}
}

func rkeSSH() []rule {
	return []rule{
		{"ssh_key_path", to("ssh.key")},
		{"ssh_key", notCarried(inlineKey)},
		{"ssh_cert ssh_cert_path", notCarried("specify the certificate with CertificateFile in ~/.ssh/config")},
		{"ssh_agent_auth", notNeeded("Kubewright uses ssh-agent automatically")},
	}
}

// rkeNode returns the rules for one entry of nodes.
func rkeNode() []rule {
	role := choose(cases{"controlplane": "roles=control-plane", "etcd": "roles=etcd", "worker": "roles=worker"},
		"expected controlplane, etcd or worker")
	return append(rkeSSH(), []rule{
		{"address", to("address")},
		{"hostname_override", hostName},
		{"internal_address", internalAddresses},
		{"role", func(h *field, n *node) {
			for _, item := range n.items() {
				role(h, item)
			}
		}},
		{"user", to("ssh.user")},
		{"port", to("ssh.port")},
		{"labels", to("labels")},
		{"taints", taints},
		{"docker_socket", notNeeded(rkeDocker)},
	}...)
}

const rkeDocker = "Kubewright does not use Docker to install the cluster"

// rkeCluster returns the rules for all keys of cluster.yml except nodes.
func (c *conversion) rkeCluster() []rule {
	service := func(name string) string { return "services." + name + ".extra_args*" }
	return append(rkeSSH(), []rule{
		{"cluster_name", clusterName()},
		{"kubernetes_version", c.version},
		{"bastion_host", bastionSection},
		{"private_registries", logins("url")},
		{"cloud_provider.name", cloudProvider()},
		{"cloud_provider", notCarried(forTheCloud)},
		{"authentication.sans", subjectNames},
		{"authentication.strategy", only("x509", "set authentication-token-webhook-config-file in apiServer.extraArgs")},
		{"authorization.mode", only("rbac", "Kubewright always enables RBAC")},

		{"network.plugin", plugin},
		{"network.mtu", unlessZero(to("network.mtu"))},
		{"network.options.*_backend_type", to("network.flannel.backend")},
		{"network.options.*_backend_port", to("network.flannel.port")},
		{"network.options.*_iface", notCarried(byAddress)},
		{"dns.provider", choose(cases{"coredns": "", "none": "addons.coreDNS.disabled=true"},
			"Kubewright supports only CoreDNS")},
		{"dns.upstreamnameservers", to("addons.coreDNS.upstream")},
		{"dns.linear_autoscaler_params.min", unlessDefault("0 1", to("addons.coreDNS.replicas"))},
		{"dns.linear_autoscaler_params.nodes_per_replica", unlessZero(to("addons.coreDNS.nodesPerReplica"))},
		{"dns.nodelocal.ip_address", func(f *field, n *node) {
			if text, _ := n.text(); isIP(text) {
				f.setAll("addons.nodeLocalDNS.enabled=true", n)
				f.at("addons.nodeLocalDNS.address").take(n)
			}
		}},
		{"dns.stubdomains dns.reversecidrs", notCarried("write a Corefile and set its path in addons.coreDNS.corefile")},
		{"monitoring.provider", choose(cases{"metrics-server": "", "none": "addons.metricsServer.disabled=true"},
			"Kubewright supports only metrics-server")},
		{"monitoring.replicas", to("addons.metricsServer.replicas")},
		{"ingress.provider", choose(cases{"none": "", "nginx": "addons.ingress.enabled=true"}, otherIngress)},
		{"ingress", func(_ *field, n *node) {
			if n.get("provider").peek() == "none" {
				n.explain(NotNeeded, isDisabled)
			}
			n.explain(NotCarried, otherIngress)
		}},
		{"addons addons_include", notCarried(notAnAddon)},

		{"services.etcd", in(rkeEtcd()...)},
		{"services.kube-api", in(rkeAPIServer()...)},
		{"services.kube-controller.cluster_cidr", to("network.podRanges")},
		{"services.kube-controller.service_cluster_ip_range", to("network.serviceRanges")},
		{"services.kubelet.cluster_domain", to("network.dnsDomain")},
		{"services.kubelet.cluster_dns_server", to("kubelet.clusterDNS")},
		{"services.kubelet.fail_swap_on", notNeeded("Kubewright turns swap off unless hostPreparation.swap is true")},
		{"services.kubelet.generate_serving_certificate", notNeeded(servingCertificates)},
		{service("etcd"), etcdFlags()},
		{service("kube-api"), apiServerFlags()},
		{service("kube-controller"), controllerManagerFlags()},
		{service("scheduler"), extraArgs("scheduler")},
		{service("kubelet"), kubeletFlags()},
		{service("kubeproxy"), kubeProxyFlags()},
		{"services.kubelet.extra_binds", notNeeded("the kubelet runs directly on the host and can access all of its files")},
		{"services.*.extra_binds", notCarried(mounts)},
		{"services.*.extra_env", notCarried(noEnv)},
		{"services.*.win_* win_*", notCarried("Kubewright does not support Windows nodes")},

		{"system_images services.*.image services.kubelet.infra_container_image", imageSource},
		{"prefix_path services.etcd.uid services.etcd.gid", unlessDefault("/", notCarried(ownPaths))},
		{"ignore_docker_version enable_cri_dockerd", notNeeded(rkeDocker)},
		{"addon_job_timeout upgrade_strategy restore rotate_certificates rotate_encryption_key", notNeeded(ownRollout)},
	}...)
}

// rkeAPIServer returns the rules for services.kube-api.
func rkeAPIServer() []rule {
	const eventRateLimit = "Kubewright always rate-limits events per namespace: see apiServer.eventRateLimit"
	return []rule{
		{"service_cluster_ip_range", to("network.serviceRanges")},
		{"service_node_port_range", to("apiServer.extraArgs.service-node-port-range")},
		{"always_pull_images", only("false", alwaysPull)},
		{"pod_security_policy", only("false", upstream.NoPSP)},
		{"pod_security_configuration", to("apiServer.podSecurity.enforce")},
		{"secrets_encryption_config.enabled", only("true", "Secrets are encrypted unless encryption.provider is none")},
		{"secrets_encryption_config.custom_config", notCarried("Kubewright generates its own encryption keys: see the encryption section")},
		{"audit_log.enabled", either("", "audit.disabled=true")},
		{"audit_log.configuration.max_age", unlessZero(to("audit.maxAge"))},
		{"audit_log.configuration.max_backup", unlessZero(to("audit.maxBackup"))},
		{"audit_log.configuration.max_size", unlessZero(to("audit.maxSize"))},
		{"audit_log.configuration.format", to("apiServer.extraArgs.audit-log-format")},
		{"audit_log.configuration.path", unlessDefault("/var/log/kube-audit/audit-log.json", notCarried(ownPaths))},
		{"audit_log.configuration.policy", notCarried(auditPolicy)},
		{"event_rate_limit.enabled", only("true", eventRateLimit)},
		{"event_rate_limit.configuration", notCarried(eventRateLimit)},
		{"admission_configuration", notCarried("set apiServer.podSecurity, or list the configuration under files and set " +
			"its path in apiServer.extraArgs.admission-control-config-file")},
	}
}

// rkeEtcd returns the rules for services.etcd, which also configures backups.
func rkeEtcd() []rule {
	const byHand = "set backup.schedule and backup.retention"
	return []rule{
		{"external_urls", externalEtcd},
		{"ca_cert cert key", notCarried(etcdFiles)},
		{"path", func(f *field, n *node) {
			if f.at("etcd.external").isSet() {
				to("etcd.external.prefix")(f, n)
			}
		}},
		{"backup_config.enabled", either("", "backup.disabled=true")},
		{"backup_config.interval_hours", transformed("backup.schedule", everyHours, byHand)},
		{"backup_config.retention", to("backup.retention.hourly")}, // both are numbers of backups
		{"backup_config.s3backupconfig", rkeS3},
		{"backup_config.safe_timestamp backup_config.timeout", notNeeded(ownRollout)},
		{"snapshot", func(f *field, n *node) {
			if n.isFalse() && f.at("backup").isSet() {
				n.explain(NotNeeded, "backup_config replaces it")
			} else {
				only("true", "Kubewright takes backups unless backup.disabled is true")(f, n)
			}
		}},
		{"creation", transformed("backup.schedule", everyHours, byHand)},
		{"retention", notCarried("Kubewright retains backups by count, not by age: set backup.retention")},
	}
}

// everyHours returns the cron schedule for an interval such as 6 or 6h, or "" if cron cannot express it.
func everyHours(interval string) string {
	d, err := time.ParseDuration(interval)
	if hours, hoursErr := strconv.ParseUint(interval, 10, 8); hoursErr == nil {
		d = time.Duration(hours) * time.Hour
		err = nil
	}
	switch {
	case err != nil || d < time.Hour || d%time.Hour != 0 || 24*time.Hour%d != 0:
		return ""
	case d == 24*time.Hour:
		return "0 0 * * *"
	}
	return fmt.Sprintf("0 */%d * * *", d/time.Hour)
}

// rkeS3 converts the S3 target of etcd backups. It writes placeholders instead of the credentials.
func rkeS3(f *field, n *node) {
	s3 := f.at("backup.s3").next()
	apply(s3, n,
		rule{"bucket_name", to("bucket")},
		rule{"region", to("region")},
		rule{"folder", transformed("prefix", func(s string) string { return strings.Trim(s, "/") }, "expected a name")},
		rule{"endpoint", transformed("endpoint", func(s string) string {
			if strings.Contains(s, "://") {
				return s
			}
			return "https://" + s
		}, "")},
		rule{"custom_ca", notCarried("save the certificate to a file and set its path in backup.s3[].ca")},
		rule{"access_key secret_key", notCarried("credentials are never copied: set backup.s3[].credentials")})
	if s3.isSet() {
		s3.setAll("credentials.username=ACCESS-KEY credentials.passwordEnv=S3_SECRET_KEY")
		s3.note = "In backup.s3, replace ACCESS-KEY with the access key, and set the environment variable " +
			"S3_SECRET_KEY to the secret key when you run Kubewright. Add backup.recipients; otherwise the " +
			"backups cannot be decrypted if the control plane nodes are lost."
	}
}
