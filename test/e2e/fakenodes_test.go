package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"
)

// fakeNodes adds Nodes without machines to the cluster on m1, and acts as their kubelets, as kwok does. It writes their
// Leases and the application's Pods straight to etcd, which is much cheaper than going through the API server. The
// cluster's Pod CIDR must be fakePodRange.
type fakeNodes struct {
	api  *rest.RESTClient
	etcd pb.KVClient
	// count is the number of Nodes that exist.
	count atomic.Int64
	// model is a running Pod with the defaults and managed fields that the API server gave it.
	model *corev1.Pod
}

const (
	fakePodRange = "10.240.0.0/12"
	// podsPerFakeNode does not include the Pods of DaemonSets.
	podsPerFakeNode = 30
	// leaseRenewal is the interval at which kubelets renew their Leases.
	leaseRenewal = 10 * time.Second
)

func fakeNodeName(i int) string { return fmt.Sprintf("fake-%04d", i) }

// fakeNodeAddress returns a loopback address, so that nothing that is meant for a fake node leaves the machine.
func fakeNodeAddress(i int) string { return fmt.Sprintf("127.1.%d.%d", i/250, 1+i%250) }

// fakePodNetwork returns the first three bytes of a node's Pod addresses.
func fakePodNetwork(i int) string { return fmt.Sprintf("10.%d.%d", 241+i/256, i%256) }

// startFakeNodes connects to the cluster, and renews the Leases of all fake nodes until the test ends.
func startFakeNodes(t testing.TB, o operator) *fakeNodes {
	t.Helper()
	read := func(file string) []byte { return []byte(o.on(t, "m1", "cat /etc/kubernetes/"+file)) }
	config, err := clientcmd.RESTConfigFromKubeConfig(read("admin.conf"))
	if err != nil {
		t.Fatal(err)
	}
	config.Host = "https://" + o.tunnel(t, "m1", "127.0.0.1:6443")
	config.ServerName = "kubernetes"
	config.QPS = -1
	api, err := rest.UnversionedRESTClientFor(dynamic.ConfigFor(config))
	if err != nil {
		t.Fatal(err)
	}

	pair, err := tls.X509KeyPair(read("pki/apiserver-etcd-client.crt"), read("pki/apiserver-etcd-client.key"))
	if err != nil {
		t.Fatal(err)
	}
	trust := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(read("pki/etcd/ca.crt"))
	connection, err := grpc.NewClient("passthrough:///"+o.tunnel(t, "m1", "127.0.0.1:2379"),
		grpc.WithTransportCredentials(credentials.NewTLS(trust)))
	if err != nil {
		t.Fatal(err)
	}

	f := &fakeNodes{api: api, etcd: pb.NewKVClient(connection)}
	var renewing errgroup.Group
	renewing.Go(func() error { return f.renewLeases(t.Context()) })
	t.Cleanup(func() {
		if err := renewing.Wait(); err != nil {
			t.Errorf("renewing Leases: %v", err)
		}
		_ = connection.Close() // nothing is in flight
	})
	return f
}

// renewLeases renews a share of the Leases at each tick, so that etcd's revision keeps rising as in a real cluster.
func (f *fakeNodes) renewLeases(ctx context.Context) error {
	const shares = 100
	tick := time.NewTicker(leaseRenewal / shares)
	defer tick.Stop()

	for share := 0; ; share = (share + 1) % shares {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}

		leases := map[string]runtime.Object{}
		for i := share; i < int(f.count.Load()); i += shares {
			name := fakeNodeName(i)
			leases["/registry/leases/kube-node-lease/"+name] = &coordinationv1.Lease{
				TypeMeta: metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"},
				ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: name,
					UID: types.UID("lease-" + name)},
				Spec: coordinationv1.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: new(int32(40)),
					RenewTime: new(metav1.NowMicro())},
			}
		}

		if err := f.store(ctx, leases); err != nil && ctx.Err() == nil {
			return err
		}
	}
}

// store writes objects to etcd, by key, in the API server's format.
func (f *fakeNodes) store(ctx context.Context, objects map[string]runtime.Object) error {
	var all pb.TxnRequest
	for key, object := range objects {
		var value bytes.Buffer
		if err := protobuf.NewSerializer(nil, nil).Encode(object, &value); err != nil {
			return err
		}
		all.Success = append(all.Success, &pb.RequestOp{
			Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value.Bytes()}}})
	}
	_, err := f.etcd.Txn(ctx, &all)
	return err
}

// callAPI sends an object as JSON, unless it is nil, and decodes the response into result.
func callAPI(ctx context.Context, r *rest.Request, object, result any) error {
	if object != nil {
		body, err := json.Marshal(object)
		if err != nil {
			return err
		}
		r.Body(body)
	}
	response, err := r.DoRaw(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w: %s", r.URL().Path, err, response)
	}
	return json.Unmarshal(response, result)
}

// grow adds nodes with running Pods until there are n.
func (f *fakeNodes) grow(t testing.TB, n int, version string) {
	t.Helper()
	for i := int(f.count.Load()); i < n; i++ {
		node, err := fakeNode(i, version)
		if err == nil {
			err = callAPI(t.Context(), f.api.Post().AbsPath("/api/v1/nodes"), node, &struct{}{})
		}
		f.count.Add(1)
		if err == nil && f.model == nil {
			err = f.createModel(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}

		pods := map[string]runtime.Object{}
		for k := range podsPerFakeNode {
			pod := f.pod(fmt.Sprintf("web-%02d-%04d", k, i), i, 2+k)
			pods["/registry/pods/default/"+pod.Name] = pod
		}

		if err := f.store(t.Context(), pods); err != nil {
			t.Fatal(err)
		}
	}
}

// pod returns a running Pod on a node. The last argument is the last byte of its address.
func (f *fakeNodes) pod(name string, node, host int) *corev1.Pod {
	pod := f.model.DeepCopy()
	pod.Name = name
	pod.UID = types.UID("pod-" + name)
	pod.ResourceVersion = ""
	pod.Spec.NodeName = fakeNodeName(node)
	pod.Status = runningStatus(pod, fmt.Sprintf("%s.%d", fakePodNetwork(node), host))
	return pod
}

func (f *fakeNodes) createModel(ctx context.Context) error {
	pod := &corev1.Pod{}
	if err := yaml.UnmarshalStrict([]byte(modelPod), pod); err != nil {
		return err
	}
	if err := callAPI(ctx, f.api.Post().AbsPath("/api/v1/namespaces/default/pods"), pod, pod); err != nil {
		return err
	}
	f.model = pod
	return f.start(ctx, pod, fakePodNetwork(0)+".250")
}

// start reports that a Pod is running, and updates pod from the response.
func (f *fakeNodes) start(ctx context.Context, pod *corev1.Pod, address string) error {
	r := f.api.Patch(types.MergePatchType).AbsPath("/api/v1/namespaces", pod.Namespace, "pods", pod.Name, "status").
		Param("fieldManager", "kubelet")
	return callAPI(ctx, r, map[string]any{"status": runningStatus(pod, address)}, pod)
}

// startDaemonPods starts the Pods that the DaemonSet controller has created for the fake nodes. All of them use the
// host's network.
func (f *fakeNodes) startDaemonPods(ctx context.Context) error {
	for _, namespace := range []string{"kube-system", "kube-flannel"} {
		var pending corev1.PodList
		r := f.api.Get().AbsPath("/api/v1/namespaces", namespace, "pods").
			Param("fieldSelector", "status.phase=Pending,spec.nodeName!=,spec.nodeName!=m1")
		if err := callAPI(ctx, r, nil, &pending); err != nil {
			return err
		}

		var g errgroup.Group
		g.SetLimit(8)
		for _, pod := range pending.Items {
			g.Go(func() error {
				var i int
				if _, err := fmt.Sscanf(pod.Spec.NodeName, "fake-%d", &i); err != nil {
					return err
				}
				return f.start(ctx, &pod, fakeNodeAddress(i))
			})
		}

		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// runningStatus returns the status of a Pod that has been ready for an hour.
func runningStatus(pod *corev1.Pod, address string) corev1.PodStatus {
	since := metav1.NewTime(time.Now().Add(-time.Hour))
	s := corev1.PodStatus{Phase: corev1.PodRunning, StartTime: &since, QOSClass: pod.Status.QOSClass, PodIP: address,
		PodIPs: []corev1.PodIP{{IP: address}}}
	for _, kind := range []corev1.PodConditionType{corev1.PodReadyToStartContainers, corev1.PodInitialized,
		corev1.PodReady, corev1.ContainersReady, corev1.PodScheduled} {
		s.Conditions = append(s.Conditions,
			corev1.PodCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: since})
	}

	for _, c := range pod.Spec.Containers {
		s.ContainerStatuses = append(s.ContainerStatuses, corev1.ContainerStatus{
			Name: c.Name, Image: c.Image, ImageID: fmt.Sprintf("%s@sha256:%064d", c.Image, 1), Ready: true,
			Started: new(true), ContainerID: fmt.Sprintf("containerd://%064d", 2), Resources: &c.Resources,
			State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: since}},
		})
	}
	return s
}

// fakeNode returns a ready Node with the 50 images that a kubelet reports at most. Its taint keeps all Pods away but
// those of DaemonSets.
func fakeNode(i int, version string) (*corev1.Node, error) {
	node := &corev1.Node{}
	err := yaml.UnmarshalStrict(fmt.Appendf(nil, modelNode, fakeNodeName(i), fakeNodeAddress(i), fakePodNetwork(i),
		version, time.Now().UTC().Format(time.RFC3339)), node)
	for k := range 50 {
		name := fmt.Sprintf("registry.example.com/team/application-%d", k)
		node.Status.Images = append(node.Status.Images, corev1.ContainerImage{SizeBytes: 100 << 20,
			Names: []string{fmt.Sprintf("%s@sha256:%064d", name, k), name + ":v1.2.3"}})
	}
	return node, err
}

const modelNode = `
apiVersion: v1
kind: Node
metadata:
  name: %[1]s
  labels: {kubernetes.io/hostname: %[1]s, kubernetes.io/os: linux, kubernetes.io/arch: amd64,
    topology.kubernetes.io/zone: zone-a, node.kubernetes.io/instance-type: large}
  annotations: {volumes.kubernetes.io/controller-managed-attach-detach: "true"}
spec:
  podCIDR: %[3]s.0/24
  podCIDRs: [%[3]s.0/24]
  taints: [{key: example.com/fake, effect: NoSchedule}]
status:
  addresses: [{type: InternalIP, address: %[2]s}]
  capacity: {cpu: "32", memory: 128Gi, ephemeral-storage: 500Gi, pods: "110"}
  allocatable: {cpu: "31", memory: 124Gi, ephemeral-storage: 450Gi, pods: "110"}
  nodeInfo: {kubeletVersion: %[4]s, containerRuntimeVersion: "containerd://2.4.2", operatingSystem: linux,
    architecture: amd64, osImage: Debian GNU/Linux 12 (bookworm), kernelVersion: 6.1.0-40-amd64, machineID: %[1]s,
    systemUUID: %[1]s, bootID: %[1]s}
  conditions:
  - {type: MemoryPressure, status: "False", reason: KubeletHasSufficientMemory, lastHeartbeatTime: %[5]q}
  - {type: DiskPressure, status: "False", reason: KubeletHasNoDiskPressure, lastHeartbeatTime: %[5]q}
  - {type: PIDPressure, status: "False", reason: KubeletHasSufficientPID, lastHeartbeatTime: %[5]q}
  - {type: Ready, status: "True", reason: KubeletReady, lastHeartbeatTime: %[5]q, lastTransitionTime: %[5]q}
`

// modelPod is a typical application with a sidecar.
const modelPod = `
apiVersion: v1
kind: Pod
metadata:
  name: model
  labels: {app.kubernetes.io/name: web, app.kubernetes.io/instance: shop, app.kubernetes.io/version: v1.2.3,
    app.kubernetes.io/managed-by: Helm, pod-template-hash: 7d9c5b6f48}
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9090"}
spec:
  nodeName: fake-0000
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: web
    image: registry.example.com/team/application-1:v1.2.3
    args: [--listen=:8080, --config=/etc/web/config.yaml, --log-format=json]
    ports: [{name: http, containerPort: 8080}]
    env:
    - {name: DATABASE_HOST, value: postgres.databases.svc.cluster.local}
    - {name: DATABASE_PASSWORD, valueFrom: {secretKeyRef: {name: database, key: password}}}
    - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: OTEL_EXPORTER_OTLP_ENDPOINT, value: "http://collector.monitoring.svc.cluster.local:4317"}
    resources: {requests: {cpu: 250m, memory: 256Mi}, limits: {memory: 512Mi}}
    readinessProbe: {httpGet: {path: /ready, port: http}}
    livenessProbe: {httpGet: {path: /healthz, port: http}}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: config, mountPath: /etc/web}, {name: cache, mountPath: /var/cache/web}]
  - name: metrics
    image: registry.example.com/team/application-2:v1.2.3
    ports: [{name: metrics, containerPort: 9090}]
    resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 64Mi}}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  volumes: [{name: config, configMap: {name: web}}, {name: cache, emptyDir: {}}]
`
