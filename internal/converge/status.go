package converge

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Health is what is known of something.
type Health string

// The healths.
const (
	Healthy   Health = "well"
	Unhealthy Health = "wrong"
	// Unknown is of what nobody could be asked for, which may be healthy.
	Unknown Health = "unknown"
)

// Status is how a cluster is. As JSON its fields stay as they are; new ones may come.
type Status struct {
	// Cluster is its name.
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	// Healthy says that there are no errors, as far as is known, and that what matters is known; warnings do not count.
	Healthy bool `json:"well"`
	// Findings are errors, then warnings, each with its remedy.
	Findings []plan.Finding `json:"findings"`
	// Nodes are the hosts of the file that are nodes, in its order, and nodes of no host in it after them.
	Nodes []NodeStatus `json:"nodes"`
	// ControlPlanes are the hosts with that role.
	ControlPlanes []ControlPlaneStatus `json:"controlPlanes"`
	Etcd          EtcdStatus           `json:"etcd"`
	// EtcdEvents is the etcd for events; nil if there is to be none.
	EtcdEvents *EtcdStatus    `json:"etcdEvents,omitempty"`
	Endpoint   EndpointStatus `json:"endpoint"`
	// Certificates are all that lie on hosts, by host and path.
	Certificates []CertificateStatus `json:"certificates"`
	// Versions are those of Kubernetes that run, lowest first.
	Versions []VersionStatus `json:"versions"`
	Addons   []AddonStatus   `json:"addons"`
	// Backups are how those are; nil if none are taken.
	Backups *BackupsStatus `json:"backups,omitempty"`
	// PodNetwork is what Pods reach.
	PodNetwork PodNetworkStatus `json:"podNetwork"`
	// Requests for certificates wait to be approved or denied.
	Requests []kubeapi.RequestFound `json:"requests"`
	// Capacity is whether it wants a worker more or less; nil if no API server could be asked.
	Capacity *CapacityStatus `json:"capacity,omitempty"`
}

// NodeStatus is how a node is.
type NodeStatus struct {
	// Name of the node, which is that of the host.
	Name  string `json:"name"`
	State Health `json:"state"`
	// Why it is unhealthy, or unknown.
	Why string `json:"why,omitempty"`
	// Address by which the host is reached; empty if it is not in the cluster file.
	Address string   `json:"address,omitempty"`
	Roles   []string `json:"roles,omitempty"`
	// Version of its kubelet, Runtime and Cordoned are as the API says.
	Version  string `json:"version,omitempty"`
	Runtime  string `json:"runtime,omitempty"`
	Cordoned bool   `json:"cordoned,omitempty"`
}

// ControlPlaneStatus is how the binaries of a control plane are.
type ControlPlaneStatus struct {
	Host              string        `json:"host"`
	APIServer         ProgramStatus `json:"apiServer"`
	ControllerManager ProgramStatus `json:"controllerManager"`
	Scheduler         ProgramStatus `json:"scheduler"`
}

// ProgramStatus is how one program is.
type ProgramStatus struct {
	State   Health `json:"state"`
	Why     string `json:"why,omitempty"`
	Version string `json:"version,omitempty"` // of its image
}

// EtcdStatus is how etcd is.
type EtcdStatus struct {
	// External says that it is an external etcd: members are its endpoints, and have no host of the cluster.
	External bool           `json:"external,omitempty"`
	Members  []MemberStatus `json:"members"`
	// Quorum is healthy if etcd takes writes, and unhealthy if it cannot.
	Quorum Health `json:"quorum"`
	// Voters are members that have a vote, Healthy those of them that are known to be, MayFail how many of these may
	// fail before the quorum is lost.
	Voters  int `json:"voters"`
	Healthy int `json:"healthy"`
	MayFail int `json:"mayFail"`
	// Alarms that are raised: "NOSPACE", "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
}

// MemberStatus is how the member of a host is, or the one at an endpoint of an external etcd.
type MemberStatus struct {
	Host    string `json:"host"` // or the endpoint
	State   Health `json:"state"`
	Why     string `json:"why,omitempty"`
	ID      string `json:"id,omitempty"`
	Version string `json:"version,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// Size of the database, and what it may become, in bytes.
	Size  int64 `json:"size,omitempty"`
	Quota int64 `json:"quota,omitempty"`
}

// EndpointStatus is how the API is found.
type EndpointStatus struct {
	Kind v1alpha1.EndpointKind `json:"kind"`
	// Address is name and port.
	Address string `json:"address"`
	// Balancers are those on hosts.
	Balancers []BalancerStatus `json:"balancers"`
	// Public is the address and port that users are given; empty if it has none of its own.
	Public string `json:"public,omitempty"`
	// Holders are the hosts that hold the virtual IP: one, if all are healthy.
	Holders []string `json:"holders,omitempty"`
	// Paths to that address are healthy if an API server answers there, as seen from each host that uses it, or from
	// control planes if none does.
	Paths []BalancerStatus `json:"ways,omitempty"`
}

// BalancerStatus is how the load balancer of a host is: healthy if an API server answers through it.
type BalancerStatus struct {
	Host  string `json:"host"`
	State Health `json:"state"`
	Why   string `json:"why,omitempty"`
}

// CertificateStatus is a certificate on a host: unhealthy if it is expired or cannot be read.
type CertificateStatus struct {
	Host  string `json:"host"`
	State Health `json:"state"`
	// Near says that it expires soon.
	Near bool `json:"near,omitempty"`
	credential.CertificateFound
}

// VersionStatus is who runs a version of Kubernetes.
type VersionStatus struct {
	Version string `json:"version"`
	// Of is who: "kubelet on w1".
	Of []string `json:"of"`
}

// AddonStatus is how something is that Kubewright has run in the cluster.
type AddonStatus struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	State     Health `json:"state"`
	Why       string `json:"why,omitempty"`
}

// seen is all that was found out.
type seen struct {
	all       component.List
	cluster   *cluster.Cluster
	now       time.Time
	hosts     map[string]facts.Host
	missing   map[string]string         // why others did not answer
	found     map[string]resource.Found // by host
	unhealthy map[string]map[string]string
	lost      map[string]string // why a host that answered said no more
	// asked is the host that asked the API; empty if none could.
	asked  string
	api    resource.Found
	addons map[string]string
	// noAPI is why nobody could ask the API.
	noAPI string
	tried tried
}

// lookTime is how long hosts may take to say how they are.
const lookTime = 40 * time.Second

// Status looks at everything, without locks. What is unreachable is reported as that, and everything else all the same.
func (s *Session) Status(ctx context.Context) (Status, error) {
	v := seen{now: time.Now(), found: map[string]resource.Found{}, unhealthy: map[string]map[string]string{},
		lost: map[string]string{}, all: Input{}.contents()}
	v.hosts, v.missing = s.Facts()
	v.cluster = withRuntimesInUse(s.o.Cluster, v.hosts)
	var mu sync.Mutex
	err := s.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		h := v.cluster.Host(name)
		if _, answered := v.hosts[name]; !answered || h == nil {
			return
		}
		found, unhealthy, err := s.lookAt(ctx, &v, *h)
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
	s.lookAtCluster(ctx, &v)
	if err := s.tryPodNetwork(ctx, &v, nil); err != nil {
		return Status{}, err
	}
	return v.status(), ctx.Err()
}

// lookAt asks a host how what it carries is.
func (s *Session) lookAt(ctx context.Context, v *seen, h v1alpha1.Host) (found resource.Found,
	unhealthy map[string]string, err error) {
	limited, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	client, err := s.fleet.connected(limited, h.Name)
	if err != nil {
		return found, nil, err
	}
	reports, probes := v.all.Health(v.cluster, h)
	if found, err = client.Look(limited, reports); err != nil {
		return found, nil, err
	}
	unhealthy, err = client.Check(limited, probes)
	if unhealthy != nil {
		err = nil // what will not pass by waiting is among them
	}
	return found, unhealthy, err
}

// kubeletUnit is the unit of the kubelet, as everywhere.
const kubeletUnit = "kubelet.service"

// lookAtCluster asks the API, by the first control plane that can.
func (s *Session) lookAtCluster(ctx context.Context, v *seen) {
	limited, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	var failed []string
	for _, h := range answering(v.cluster, v.hosts) {
		if v.lost[h.Name] != "" {
			failed = append(failed, h.Name+": "+v.lost[h.Name])
			continue
		}
		client, err := s.fleet.connected(limited, h.Name)
		if err == nil {
			api := kubeapi.API{Servers: v.cluster.APIServers(h.Name)}
			var probes []resource.Probe
			for _, r := range v.all.Rollouts(v.cluster, api) {
				r.After = kubeapi.Prerequisites{} // what waits for the user is not healthy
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
			v.asked = h.Name
			return
		}
		failed = append(failed, h.Name+": "+err.Error())
	}
	if len(failed) == 0 {
		failed = unready(v.cluster, v.hosts, v.missing)
	}
	v.noAPI = "no API server is available: " + strings.Join(failed, "; ")
}

// unreachable says why a host does not say how it is; nothing if it does.
func (v *seen) unreachable(host string) string {
	if _, answered := v.hosts[host]; !answered {
		return "the host is unreachable: " + strings.TrimPrefix(v.missing[host], host+": ")
	}
	if why := v.lost[host]; why != "" {
		return "the connection to the host was lost: " + strings.TrimPrefix(why, host+": ")
	}
	return ""
}
