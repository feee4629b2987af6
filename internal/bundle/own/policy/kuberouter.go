package policy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/cloudnativelabs/kube-router/v2/pkg/controllers/netpol"
	"github.com/cloudnativelabs/kube-router/v2/pkg/healthcheck"
	"github.com/cloudnativelabs/kube-router/v2/pkg/options"
	"github.com/cloudnativelabs/kube-router/v2/pkg/svcip"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/knftables"
)

// hostIP is the node's address as far as kube-router knows. It filters the Pods that have this host IP.
const hostIP = "127.0.0.1"

// kubeRouter translates views into nftables commands with kube-router's policy controller. The controller reaches
// neither the API nor the kernel. On its own, it would watch every Pod, and run nft several times for each local Pod
// and each policy after every change in the cluster.
type kubeRouter struct {
	controller netpol.NetworkPolicyController
	objects    routerObjects
	recorders  []*recorder
}

func newKubeRouter(s settings) (*kubeRouter, error) {
	r := &kubeRouter{objects: routerObjects{pods: idleInformer(&corev1.Pod{}),
		namespaces: idleInformer(&corev1.Namespace{}), policies: idleInformer(&networkingv1.NetworkPolicy{})}}
	config := &options.KubeRouterConfig{UseNftablesForNetpol: true, HostnameOverride: s.node,
		NodePortRange: s.nodePorts, IPTablesSyncPeriod: time.Hour}
	tables := map[corev1.IPFamily]knftables.Interface{}
	for _, prefix := range s.serviceRanges {
		f := familyOf(prefix.Addr())
		config.EnableIPv4 = config.EnableIPv4 || f == knftables.IPv4Family
		config.EnableIPv6 = config.EnableIPv6 || f == knftables.IPv6Family
		config.ClusterIPCIDRs = append(config.ClusterIPCIDRs, prefix.String())

		table := &recorder{Fake: knftables.NewFake(f, tableName)}
		r.recorders = append(r.recorders, table)
		if f == knftables.IPv4Family {
			tables[corev1.IPv4Protocol] = table
		} else {
			tables[corev1.IPv6Protocol] = table
		}
	}
	ranges, err := svcip.NewValidator(svcip.Config{ClusterIPCIDRs: config.ClusterIPCIDRs,
		EnableIPv4: config.EnableIPv4, EnableIPv6: config.EnableIPv6})
	if err != nil {
		return nil, fmt.Errorf("--service-ranges: %w", err)
	}

	// If the constructor finds iptables, it deletes the chains and IP sets of any other kube-router on the host.
	path := os.Getenv("PATH")
	if err := os.Unsetenv("PATH"); err != nil {
		return nil, err
	}
	r.controller, err = netpol.NewNetworkPolicyController(nodeClient{}, config, r.objects, &sync.Mutex{}, nil, nil,
		nil, ranges, tables)
	return r, errors.Join(err, os.Setenv("PATH", path))
}

// rules returns the commands that add the rules of a view to empty tables.
func (r *kubeRouter) rules(v view) (string, error) {
	if err := r.objects.replace(v); err != nil {
		return "", err
	}
	for _, table := range r.recorders {
		table.reset()
	}

	// The controller syncs once when it starts, with one heartbeat before and one after.
	heartbeats := make(chan *healthcheck.ControllerHeartbeat)
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Add(1)
	go r.controller.Run(heartbeats, stop, &running)
	<-heartbeats
	<-heartbeats
	close(stop)
	running.Wait()

	var script strings.Builder
	for _, table := range r.recorders {
		if table.err != nil {
			return "", fmt.Errorf("kube-router made an invalid rule: %w", table.err)
		}
		if !table.finished {
			return "", errors.New("kube-router could not translate the policies; its error is in the log")
		}
		script.WriteString(dropInsteadOfReject(table.commands.String()))
	}
	return script.String(), nil
}

// dropInsteadOfReject changes how kube-router's commands treat a denied packet. Other nodes learn the address of a new
// client Pod about a second after it starts. A rejection would fail its first connection although a policy allows it,
// whereas TCP repeats a dropped packet. The rule that logs denied packets is removed, because it needs more kernel
// modules and nothing reads that log.
func dropInsteadOfReject(commands string) string {
	var result strings.Builder
	for line := range strings.Lines(commands) {
		rule, _, _ := strings.Cut(line, ` comment "`) // the comment has the user's names
		switch {
		case strings.Contains(rule, " log group "):
		case strings.HasSuffix(rule, " reject"):
			result.WriteString(strings.TrimSuffix(rule, "reject") + "drop" + line[len(rule):])
		default:
			result.WriteString(line)
		}
	}
	return result.String()
}

// recorder is a knftables.Interface for an empty table, which collects transactions instead of running them. The
// embedded Fake stays empty, because filling its sets takes quadratic time.
type recorder struct {
	*knftables.Fake
	commands strings.Builder
	// err is the first invalid transaction's error. finished is true once the controller has begun to look for
	// obsolete chains, which it does only at the end of a complete sync.
	err      error
	finished bool
}

func (r *recorder) reset() { *r = recorder{Fake: r.Fake} }

func (r *recorder) Run(ctx context.Context, tx *knftables.Transaction) error {
	// Check returns the error of a malformed transaction before it notices that the table is missing.
	if err := r.Check(ctx, tx); err != nil && !knftables.IsNotFound(err) && r.err == nil {
		r.err = err
	}
	r.commands.WriteString(tx.String())
	return nil
}

func (r *recorder) List(context.Context, string) ([]string, error) {
	r.finished = true
	return nil, nil
}

// routerObjects gives the controller its objects through informers that never run.
type routerObjects struct {
	pods, namespaces, policies cache.SharedIndexInformer
}

func (o routerObjects) Pods() cache.SharedIndexInformer            { return o.pods }
func (o routerObjects) Namespaces() cache.SharedIndexInformer      { return o.namespaces }
func (o routerObjects) NetworkPolicies() cache.SharedIndexInformer { return o.policies }

func idleInformer(kind runtime.Object) cache.SharedIndexInformer {
	return cache.NewSharedIndexInformer(&cache.ListWatch{}, kind, 0, cache.Indexers{})
}

// replace stores the objects of a view.
func (o routerObjects) replace(v view) error {
	pods := asAny(v.peers)
	for _, pod := range v.protected {
		local := *pod
		local.Status.HostIP = hostIP
		pods = append(pods, &local)
	}

	const noVersion = ""
	return errors.Join(o.pods.GetStore().Replace(pods, noVersion),
		o.namespaces.GetStore().Replace(asAny(v.namespaces), noVersion),
		o.policies.GetStore().Replace(asAny(v.policies), noVersion))
}

func asAny[T any](list []T) []any {
	result := make([]any, len(list))
	for i, item := range list {
		result[i] = item
	}
	return result
}

// nodeClient serves the controller's only request, which is for its Node. The controller requires an address in each
// IP family, and uses these only to recognize local Pods.
type nodeClient struct{ kubernetes.Interface }

type coreClient struct{ corev1client.CoreV1Interface }

type nodesClient struct{ corev1client.NodeInterface }

func (nodeClient) CoreV1() corev1client.CoreV1Interface { return coreClient{} }
func (coreClient) Nodes() corev1client.NodeInterface    { return nodesClient{} }

func (nodesClient) Get(_ context.Context, name string, _ metav1.GetOptions) (*corev1.Node, error) {
	return &corev1.Node{Name: name, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
		{Type: corev1.NodeInternalIP, Address: hostIP}, {Type: corev1.NodeInternalIP, Address: "::1"}}}}, nil
}
