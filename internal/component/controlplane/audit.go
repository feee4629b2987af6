package controlplane

import (
	"strconv"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const auditDir = "/var/log/kubernetes/audit"

// AuditLog is the path of the audit log on control plane nodes.
const AuditLog = auditDir + "/audit.log"

// AuditPolicyFile is the path of the audit policy on control plane nodes.
const AuditPolicyFile = kubernetesDir + "/audit-policy.yaml"

// auditFlags returns the flags that enable the audit log and its rotation.
func auditFlags(c *cluster.Cluster) map[string]string {
	return map[string]string{
		"audit-policy-file":   AuditPolicyFile,
		"audit-log-path":      AuditLog,
		"audit-log-maxage":    strconv.Itoa(c.Audit.MaxAge),
		"audit-log-maxbackup": strconv.Itoa(c.Audit.MaxBackup),
		"audit-log-maxsize":   strconv.Itoa(c.Audit.MaxSize),
	}
}

func auditFiles(c *cluster.Cluster) []files.File {
	if c.Audit.Disabled {
		return nil
	}
	policy := defaultAuditPolicy
	if c.AuditPolicy != nil {
		policy = string(c.AuditPolicy)
	}
	return []files.File{files.NewFile(AuditPolicyFile, policy)}
}

// defaultAuditPolicy logs request metadata but no bodies, which may contain secrets. It omits the routine reads and
// lease renewals of system components. Access to Secrets and Pod exec is logged even for those components, and
// regardless of the verb, because exec over WebSocket uses "get".
const defaultAuditPolicy = files.Header + `: name a file of yours in audit.policy of the cluster file.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: None
  nonResourceURLs: ["/healthz*", "/livez*", "/readyz*", /version, "/openapi/*", /apis, "/apis/*", /api, "/api/*"]
- level: Metadata
  resources:
  - {group: "", resources: [secrets, serviceaccounts/token]}
  - {group: "", resources: [pods/exec, pods/attach, pods/portforward, pods/proxy, services/proxy, nodes/proxy]}
- level: None
  resources:
  - {group: "", resources: [events]}
  - {group: events.k8s.io, resources: [events]}
- level: None
  userGroups: ["system:nodes", "system:serviceaccounts:kube-system"]
  resources:
  - {group: coordination.k8s.io, resources: [leases]}
- level: None
  users: ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler", "system:kube-proxy"]
  resources:
  - {group: coordination.k8s.io, resources: [leases]}
- level: None
  userGroups: ["system:nodes", "system:serviceaccounts:kube-system"]
  verbs: [get, list, watch]
- level: None
  users: ["system:apiserver", "system:kube-controller-manager", "system:kube-scheduler", "system:kube-proxy"]
  verbs: [get, list, watch]
- level: None
  userGroups: ["system:nodes"]
  verbs: [patch, update]
  resources:
  - {group: "", resources: [nodes/status, pods/status]}
- level: Metadata
`
