package status

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/inventory"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// withRuntimesInUse returns the cluster with internal addresses filled in and each host's runtime set to the one that
// it currently uses. A host that has not been migrated yet is then not reported as unhealthy.
func withRuntimesInUse(c *cluster.Cluster, hosts map[string]facts.Host) *cluster.Cluster {
	c = inventory.WithInternalAddresses(c, hosts)
	for i, h := range c.Hosts {
		c.Hosts[i].Runtime.Name = cmp.Or(hosts[h.Name].Kubernetes.Runtime, h.Runtime.Name)
	}
	return c
}

// Health is the observed state of a part of the cluster.
type Health string

// The values of Health.
const (
	Healthy   Health = "well"
	Unhealthy Health = "wrong"
	// Unknown means that the state could not be queried. The part may be healthy.
	Unknown Health = "unknown"
)

// Status describes the state of a cluster. Its JSON fields are stable; new ones may be added.
type Status struct {
	// Cluster is the name of the cluster.
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Healthy is true if no errors were found and the state of all essential parts is known. Warnings do not count.
	Healthy bool `json:"well"`
	// Findings lists the errors and then the warnings, each with its remedy.
	Findings []plan.Finding `json:"findings"`
	// Nodes lists the nodes in the order of the cluster file, followed by nodes that are not in the file.
	Nodes []NodeStatus `json:"nodes"`
	// ControlPlanes lists the hosts with the control-plane role.
	ControlPlanes []ControlPlaneStatus `json:"controlPlanes"`
	Etcd          EtcdStatus           `json:"etcd"`
	// EtcdEvents is the status of the separate etcd cluster that stores Events, or nil if none is configured.
	EtcdEvents *EtcdStatus    `json:"etcdEvents,omitempty"`
	Endpoint   EndpointStatus `json:"endpoint"`
	// Certificates lists all certificates on the hosts, sorted by host and path.
	Certificates []CertificateStatus `json:"certificates"`
	// Versions lists the Kubernetes versions in use, lowest first.
	Versions []VersionStatus `json:"versions"`
	Addons   []AddonStatus   `json:"addons"`
	// Backups is the backup status, or nil if backups are disabled.
	Backups *BackupsStatus `json:"backups,omitempty"`
	// PodNetwork holds the results of probing the Pod network.
	PodNetwork PodNetworkStatus `json:"podNetwork"`
	// Requests lists the pending certificate signing requests.
	Requests []kubeapi.RequestFound `json:"requests"`
	// Capacity indicates whether the cluster needs more or fewer workers. It is nil if no API server could be queried.
	Capacity *CapacityStatus `json:"capacity,omitempty"`
}

// NodeStatus describes the state of a node.
type NodeStatus struct {
	// Name is the name of the node, which equals the host name.
	Name  string `json:"name"`
	State Health `json:"state"`
	// Why is the reason for an unhealthy or unknown state.
	Why string `json:"why,omitempty"`
	// Address is the host's SSH address. It is empty if the node is not in the cluster file.
	Address string   `json:"address,omitempty"`
	Roles   []string `json:"roles,omitempty"`
	// Version (of the kubelet), Runtime and Cordoned come from the Node object.
	Version  string `json:"version,omitempty"`
	Runtime  string `json:"runtime,omitempty"`
	Cordoned bool   `json:"cordoned,omitempty"`
}

// ControlPlaneStatus describes the state of the components on a control plane.
type ControlPlaneStatus struct {
	Host              string        `json:"host"`
	APIServer         ProgramStatus `json:"apiServer"`
	ControllerManager ProgramStatus `json:"controllerManager"`
	Scheduler         ProgramStatus `json:"scheduler"`
}

// ProgramStatus describes the state of one control plane component.
type ProgramStatus struct {
	State   Health `json:"state"`
	Why     string `json:"why,omitempty"`
	Version string `json:"version,omitempty"` // the image tag
}

// EtcdStatus describes the state of an etcd cluster.
type EtcdStatus struct {
	// External is true for an external etcd. Its members are then its endpoints, not hosts of the cluster.
	External bool           `json:"external,omitempty"`
	Members  []MemberStatus `json:"members"`
	// Quorum is healthy if etcd accepts writes, and unhealthy if it cannot.
	Quorum Health `json:"quorum"`
	// Voters is the number of voting members, and Healthy the number of those known to be healthy. MayFail is how many
	// more can fail without losing the quorum.
	Voters  int `json:"voters"`
	Healthy int `json:"healthy"`
	MayFail int `json:"mayFail"`
	// Alarms lists the active alarms, such as "NOSPACE" and "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
}

// MemberStatus describes the state of an etcd member on a host, or at an endpoint of an external etcd.
type MemberStatus struct {
	Host    string `json:"host"` // the endpoint, for an external etcd
	State   Health `json:"state"`
	Why     string `json:"why,omitempty"`
	ID      string `json:"id,omitempty"`
	Version string `json:"version,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// Size and Quota are the current and maximum size of the database, in bytes.
	Size  int64 `json:"size,omitempty"`
	Quota int64 `json:"quota,omitempty"`
}

// EndpointStatus describes the state of the API endpoint.
type EndpointStatus struct {
	Kind v1alpha1.EndpointKind `json:"kind"`
	// Address is the endpoint's name and port.
	Address string `json:"address"`
	// Balancers lists the load balancers that run on the hosts.
	Balancers []BalancerStatus `json:"balancers"`
	// Public is the address and port that users connect to. It is empty if the endpoint has no address of its own.
	Public string `json:"public,omitempty"`
	// Holders lists the hosts that hold the virtual IP. A healthy cluster has exactly one.
	Holders []string `json:"holders,omitempty"`
	// Paths shows whether an API server responds at the endpoint's public address, as seen from each host that uses
	// that address or, if none does, from the control planes.
	Paths []BalancerStatus `json:"ways,omitempty"`
}

// BalancerStatus describes the load balancer on a host. It is healthy if an API server responds through it.
type BalancerStatus struct {
	Host  string `json:"host"`
	State Health `json:"state"`
	Why   string `json:"why,omitempty"`
}

// CertificateStatus describes a certificate on a host. It is unhealthy if it is expired or cannot be read.
type CertificateStatus struct {
	Host  string `json:"host"`
	State Health `json:"state"`
	// Near is true if the certificate expires soon.
	Near bool `json:"near,omitempty"`
	credential.CertificateFound
}

// VersionStatus lists the components that run one Kubernetes version.
type VersionStatus struct {
	Version string `json:"version"`
	// Of names the components that run this version, for example "kubelet on w1".
	Of []string `json:"of"`
}

// AddonStatus describes the state of a workload that Kubewright runs in the cluster.
type AddonStatus struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	State     Health `json:"state"`
	Why       string `json:"why,omitempty"`
}

// statusData holds the raw data from which a Status is computed.
type statusData struct {
	all       component.List
	cluster   *cluster.Cluster
	now       time.Time
	hosts     map[string]facts.Host
	missing   map[string]string         // why each unreachable host could not be reached
	found     map[string]resource.Found // reports, by host
	unhealthy map[string]map[string]string
	lost      map[string]string // errors of hosts that failed after they had connected
	// apiHost is the host that queried the API, or empty if none could.
	apiHost string
	api     resource.Found
	addons  map[string]string
	// noAPI is the reason why the API could not be queried.
	noAPI  string
	probes podProbes
}

// queryTime is the time limit for a host to report its status.
const queryTime = 40 * time.Second

// Collect collects the state of the whole cluster without taking locks. It reports unreachable parts as such and still
// reports everything else.
func Collect(ctx context.Context, s *engine.Session) (Status, error) {
	v := statusData{now: time.Now(), found: map[string]resource.Found{}, unhealthy: map[string]map[string]string{},
		lost: map[string]string{}, all: all.Declared()}
	v.hosts, v.missing = s.Facts()
	v.cluster = withRuntimesInUse(s.Cluster(), v.hosts)
	var mu sync.Mutex
	err := s.Fleet().Each(ctx, func(name string) {
		h := v.cluster.Host(name)
		if _, answered := v.hosts[name]; !answered || h == nil {
			return
		}
		found, unhealthy, err := queryHost(ctx, s, &v, *h)
		mu.Lock()
		defer mu.Unlock()
		v.found[name], v.unhealthy[name] = found, unhealthy
		if err != nil {
			v.lost[name] = err.Error()
		}
	})
	if err != nil {
		return Status{}, err
	}
	queryAPI(ctx, s, &v)
	if err := probePodNetwork(ctx, s, &v, nil); err != nil {
		return Status{}, err
	}
	return v.status(), ctx.Err()
}

// queryHost collects the health reports and probe results of the components on a host.
func queryHost(ctx context.Context, s *engine.Session, v *statusData, h v1alpha1.Host) (found resource.Found,
	unhealthy map[string]string, err error) {
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	client, err := s.Fleet().Connected(limited, h.Name)
	if err != nil {
		return found, nil, err
	}
	reports, probes := v.all.Health(v.cluster, h)
	if found, err = client.Look(limited, reports); err != nil {
		return found, nil, err
	}
	unhealthy, err = client.Check(limited, probes)
	if unhealthy != nil {
		err = nil // probes that failed permanently are already in the returned map
	}
	return found, unhealthy, err
}

// queryAPI reads the state of nodes and workloads from the API, trying each ready control plane until one succeeds.
func queryAPI(ctx context.Context, s *engine.Session, v *statusData) {
	limited, cancel := context.WithTimeout(ctx, queryTime)
	defer cancel()
	var failed []string
	for _, h := range engine.ReadyControlPlanes(v.cluster, v.hosts) {
		if v.lost[h.Name] != "" {
			failed = append(failed, h.Name+": "+v.lost[h.Name])
			continue
		}
		client, err := s.Fleet().Connected(limited, h.Name)
		if err == nil {
			api := kubeapi.API{Servers: v.cluster.APIServers(h.Name)}
			var probes []resource.Probe
			for _, r := range v.all.Rollouts(v.cluster, api) {
				// a workload that waits for the user to install something is not healthy
				r.After = kubeapi.Prerequisites{}
				probes = append(probes, r)
			}
			v.api, err = client.Look(limited, []resource.Report{kubeapi.NodesReport{API: api},
				kubeapi.RequestsReport{API: api}, capacityReport(v.cluster, api)})
			if err == nil {
				var unhealthy error
				if v.addons, unhealthy = client.Check(limited, probes); v.addons == nil && unhealthy != nil {
					err = unhealthy
				}
			}
		}
		if err == nil {
			v.apiHost = h.Name
			return
		}
		failed = append(failed, h.Name+": "+err.Error())
	}
	if len(failed) == 0 {
		failed = engine.NotReadyReasons(v.cluster, v.hosts, v.missing)
	}
	v.noAPI = "no API server is available: " + strings.Join(failed, "; ")
}

// unreachable returns the reason why a host's state could not be read, or "" if it could.
func (v *statusData) unreachable(host string) string {
	if _, answered := v.hosts[host]; !answered {
		return "the host is unreachable: " + strings.TrimPrefix(v.missing[host], host+": ")
	}
	if why := v.lost[host]; why != "" {
		return "the connection to the host was lost: " + strings.TrimPrefix(why, host+": ")
	}
	return ""
}
