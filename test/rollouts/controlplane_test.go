//go:build programs

package rollouts

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/resource/testkit/apiservertest"
)

const (
	// The kubelets send no heartbeats, so the grace period must outlast the test.
	controllerManager = `kube-controller-manager --kubeconfig=conf --leader-elect=false --secure-port=0
		--controllers=deployment,replicaset,statefulset,daemonset,job,disruption,garbagecollector
		--controllers=nodelifecycle,persistentvolume-binder --kube-api-qps=200 --kube-api-burst=200
		--node-monitor-period=1s --node-monitor-grace-period=24h --pvclaimbinder-sync-period=2s`
	// The default backoff of up to 10 seconds would use most of drainTimeout.
	schedulerConfig = `apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: conf}
leaderElection: {leaderElect: false}
podMaxBackoffSeconds: 1`

	// setupTime limits each wait for the test's own objects.
	setupTime = time.Minute
	// pollInterval is the pause between two checks of a condition.
	pollInterval = 100 * time.Millisecond
)

// controlPlane serves one scenario at a time.
type controlPlane struct {
	// address is the API server's address, and kubeconfig the path of the administrator's credentials.
	address, kubeconfig string
	dynamic             dynamic.Interface
}

func startControlPlane(t testing.TB) *controlPlane {
	s := apiservertest.New(t)
	etcd := s.StartEtcd(t, "etcd")
	s.StartAPIServer(t, "--disable-admission-plugins=StorageObjectInUseProtection --etcd-servers="+etcd)
	s.StartProgram(t, controllerManager)
	s.WriteFile(t, "scheduler.yaml", schedulerConfig)
	s.StartProgram(t, "kube-scheduler --config=scheduler.yaml --secure-port=0")

	plane := &controlPlane{address: s.API.Servers[0], kubeconfig: filepath.Join(s.Dir, "conf")}
	config, err := clientcmd.BuildConfigFromFlags("", plane.kubeconfig)
	must(t, err)
	config.QPS = -1
	config.WarningHandler = rest.NoWarnings{}
	plane.dynamic, err = dynamic.NewForConfig(config)
	must(t, err)
	return plane
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// client makes the requests of one test.
type client struct {
	t       *testing.T
	dynamic dynamic.Interface
}

func (p *controlPlane) client(t *testing.T) client { return client{t, p.dynamic} }

// apiKind is an API version and a kind, separated by a space.
type apiKind string

const (
	namespaces      apiKind = "v1 Namespace"
	nodes           apiKind = "v1 Node"
	pods            apiKind = "v1 Pod"
	serviceAccounts apiKind = "v1 ServiceAccount"
	volumes         apiKind = "v1 PersistentVolume"
	claims          apiKind = "v1 PersistentVolumeClaim"
	replicaSets     apiKind = "apps/v1 ReplicaSet"
	budgets         apiKind = "policy/v1 PodDisruptionBudget"
)

func (k kind) apiKind() apiKind {
	if k == job {
		return "batch/v1 Job"
	}
	return apiKind("apps/v1 " + k)
}

func (k apiKind) parse() schema.GroupVersionKind {
	version, name, _ := strings.Cut(string(k), " ")
	return schema.FromAPIVersionAndKind(version, name)
}

// of returns the objects of a kind. The namespace is empty for all namespaces, and for kinds that have none.
func (c client) of(k apiKind, namespace string) dynamic.ResourceInterface {
	parsed := k.parse()
	plural := strings.ToLower(parsed.Kind) + "s"
	return c.dynamic.Resource(parsed.GroupVersion().WithResource(plural)).Namespace(namespace)
}

// fields is a JSON object.
type fields = map[string]any

func (c client) create(k apiKind, namespace, name string, content fields) {
	c.t.Helper()
	text, err := json.Marshal(content)
	must(c.t, err)
	var object unstructured.Unstructured
	must(c.t, json.Unmarshal(text, &object.Object))
	object.SetGroupVersionKind(k.parse())
	object.SetName(name)

	_, err = c.of(k, namespace).Create(c.t.Context(), &object, metav1.CreateOptions{})
	must(c.t, err)
}

func (c client) patch(k apiKind, namespace, name string, patch fields, subresource ...string) error {
	text, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = c.of(k, namespace).Patch(c.t.Context(), name, types.MergePatchType, text, metav1.PatchOptions{},
		subresource...)
	return err
}

func list[T any](c client, k apiKind, namespace string) []T {
	c.t.Helper()
	found, err := c.of(k, namespace).List(c.t.Context(), metav1.ListOptions{})
	must(c.t, err)
	objects := make([]T, len(found.Items))
	for i, item := range found.Items {
		must(c.t, runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &objects[i]))
	}
	return objects
}

// watch calls handle for the existing objects and then for every change, in order, until the test ends.
func watch[T any](c client, k apiKind, namespace string, handle func(object *T, deleted bool)) {
	c.t.Helper()
	w, err := c.of(k, namespace).Watch(c.t.Context(), metav1.ListOptions{ResourceVersion: "0"})
	must(c.t, err)
	c.background(func(ctx context.Context) {
		defer w.Stop()
		for e := range w.ResultChan() {
			var object T
			u, ok := e.Object.(*unstructured.Unstructured)
			if !ok || runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &object) != nil {
				break
			}
			handle(&object, e.Type == apiwatch.Deleted)
		}
		if ctx.Err() == nil {
			c.t.Errorf("the watch of %s ended before the test", k)
		}
	})
}

// background runs a function whose context is canceled when the test ends, and makes the test wait for it.
func (c client) background(f func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { f(c.t.Context()) })
	c.t.Cleanup(running.Wait)
}

// await fails the test unless a condition is met within setupTime.
func (c client) await(met func() bool, format string, args ...any) {
	c.t.Helper()
	if !poll(setupTime, met) {
		c.t.Fatalf("timed out after %s waiting for %s", setupTime, fmt.Sprintf(format, args...))
	}
}

// poll reports whether a condition is met within a time limit.
func poll(limit time.Duration, met func() bool) bool {
	deadline := time.Now().Add(limit)
	for !met() {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pollInterval)
	}
	return true
}
