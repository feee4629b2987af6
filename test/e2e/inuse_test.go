package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// shopNamespace holds the applications of a cluster in use.
const shopNamespace = "shop"

// shopDeployment returns a Deployment without a budget, whose Pods take some seconds to become ready. They take two to
// stop, so that a watcher sees each eviction.
func shopDeployment(name, image string, replicas, seconds int) string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[3]d
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      containers:
      - name: web
        image: %[2]s
        imagePullPolicy: Never
        args: [serve, "8080"]
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2, initialDelaySeconds: %[4]d}
        lifecycle: {preStop: {sleep: {seconds: 2}}}
`, name, image, replicas, seconds)
}

// shopOthers returns a StatefulSet with a local volume on a node, a CronJob, and a Pod that always crashes.
func shopOthers(node string) string {
	return fmt.Sprintf(`---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shop}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: shop
  local: {path: /srv}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[1]s]}]}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: database}
spec:
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      containers:
      - {%[2]s, args: [serve, "8080"], volumeMounts: [{name: data, mountPath: /data}],
        lifecycle: {preStop: {sleep: {seconds: 2}}}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], storageClassName: shop, resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: "* * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      template: {spec: {restartPolicy: Never, containers: [{%[2]s, args: [connect, "kubernetes.default:443"]}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: crashing}
spec:
  selector: {matchLabels: {app: crashing}}
  template: {metadata: {labels: {app: crashing}}, spec: {containers: [{%[2]s, args: [crash]}]}}
`, node, `name: main, image: "`+testImage+`", imagePullPolicy: Never`)
}

// openShop creates the namespace with some objects, and waits for the named workloads.
func (o operator) openShop(t testing.TB, objects string, workloads ...string) {
	t.Helper()
	o.kube(t, "create namespace "+shopNamespace)
	o.on(t, "m1", "cat <<'EOF' | "+kubectl+"-n "+shopNamespace+" apply -f -\n"+objects+"EOF")
	for _, w := range workloads {
		o.kube(t, "-n "+shopNamespace+" rollout status --timeout=3m "+w)
	}
}

func (o operator) closeShop(t testing.TB) {
	t.Helper()
	o.kube(t, "delete namespace/"+shopNamespace+" persistentvolume/shop --ignore-not-found --timeout=3m")
}

// shopWatcher counts the ready Pods of replicated Deployments twice a second. Its fields are valid after stop.
type shopWatcher struct {
	api    dynamic.Interface
	ctx    context.Context
	cancel context.CancelFunc
	loops  sync.WaitGroup

	// fewest holds the lowest number of ready Pods of each Deployment. outage adds up their times without any.
	fewest  map[string]int
	outage  time.Duration
	evicted map[types.UID]bool
	// samples counts the lists of Pods, and edits the changes to the Deployment busy.
	samples, edits int
}

// watchShop starts a watcher that connects to an API address as seen from a machine.
func (o operator) watchShop(t testing.TB, by, api string, deployments ...string) *shopWatcher {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(o.must(t, "kubeconfig", "--user", "shop", "--ttl", "4h",
		"--role", "cluster-admin")))
	if err != nil {
		t.Fatal(err)
	}
	config.Host = "https://" + o.tunnel(t, by, api)
	config.ServerName = "kubernetes"
	config.Timeout = 3 * time.Second
	config.NextProtos = []string{"http/1.1"} // a timeout then closes a connection to a host that is down

	w := &shopWatcher{fewest: map[string]int{}, evicted: map[types.UID]bool{}}
	if w.api, err = dynamic.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	w.ctx, w.cancel = context.WithCancel(t.Context())
	t.Cleanup(w.stop)
	w.every(500*time.Millisecond, func(elapsed time.Duration) { w.sample(deployments, elapsed) })
	return w
}

func (w *shopWatcher) every(interval time.Duration, do func(elapsed time.Duration)) {
	w.loops.Go(func() {
		for last, ticks := time.Now(), time.Tick(interval); ; {
			select {
			case now := <-ticks:
				do(now.Sub(last))
				last = now
			case <-w.ctx.Done():
				return
			}
		}
	})
}

func (w *shopWatcher) sample(deployments []string, elapsed time.Duration) {
	list, err := w.api.Resource(corev1.SchemeGroupVersion.WithResource("pods")).Namespace(shopNamespace).
		List(w.ctx, metav1.ListOptions{LabelSelector: "app,app!=crashing"})
	var pods corev1.PodList
	if err != nil || runtime.DefaultUnstructuredConverter.FromUnstructured(list.UnstructuredContent(), &pods) != nil {
		return // an API server is restarting
	}

	ready := map[string]int{}
	for _, pod := range pods.Items {
		if kube.IsPodReady(&pod) && pod.DeletionTimestamp == nil {
			ready[pod.Labels["app"]]++
		}
		if kube.PodCondition(&pod, corev1.DisruptionTarget).Status == corev1.ConditionTrue {
			w.evicted[pod.UID] = true
		}
	}

	for _, name := range deployments {
		if w.samples == 0 || ready[name] < w.fewest[name] {
			w.fewest[name] = ready[name]
		}
		if ready[name] == 0 {
			w.outage += elapsed
		}
	}
	w.samples++
}

// edit scales the Deployment busy up, redeploys it, or scales it down, in turn.
func (w *shopWatcher) edit(time.Duration) {
	spec := []string{`"replicas": 3`, fmt.Sprintf(`"template": {"metadata": {"labels": {"edit": "%d"}}}`, w.edits),
		`"replicas": 2`}[w.edits%3]
	if _, err := w.api.Resource(schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}).
		Namespace(shopNamespace).Patch(w.ctx, "busy", types.MergePatchType, []byte(`{"spec": {`+spec+`}}`),
		metav1.PatchOptions{}); err == nil {
		w.edits++
	}
}

func (w *shopWatcher) stop() {
	w.cancel()
	w.loops.Wait()
}

// requireReady stops the watcher, and checks that each Deployment always had some number of ready Pods.
func (w *shopWatcher) requireReady(t testing.TB, want int) {
	t.Helper()
	w.stop()
	testlog.Printf(t, "fewest ready Pods in %d samples: %v; %d evictions; %d edits", w.samples, w.fewest,
		len(w.evicted), w.edits)
	if _, edited := w.fewest["busy"]; len(w.evicted) == 0 || (edited && w.edits < 3) {
		t.Error("too little happened to prove anything")
	}
	for name, fewest := range w.fewest {
		if fewest < want {
			t.Errorf("%s had %d ready Pods, want at least %d", name, fewest, want)
		}
	}
}

// putInUse starts the applications of a cluster in use, with a volume on one node: slow starters without a budget, a
// Deployment that is scaled and redeployed throughout, and shopOthers. The workers must have the test image.
func (o operator) putInUse(t testing.TB, volumeOn, by, api string) *shopWatcher {
	t.Helper()
	o.openShop(t, shopDeployment("slow", testImage, 2, 15)+shopDeployment("slower", testImage, 2, 25)+
		shopDeployment("busy", testImage, 2, 3)+shopOthers(volumeOn),
		"deployment/slow", "deployment/slower", "deployment/busy", "statefulset/database")
	w := o.watchShop(t, by, api, "slow", "slower", "busy")
	w.every(20*time.Second, w.edit)
	return w
}
