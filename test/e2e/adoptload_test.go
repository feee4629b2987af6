package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// underLoad runs a change while clients use the cluster with kubeadm's kubeconfig, and reports its effect on them. No
// write may be lost. With several nodes, workloads may be disturbed only on cordoned nodes. It returns those nodes.
func (k kubeadmCluster) underLoad(t *testing.T, change func()) (cordoned []string) {
	t.Helper()
	config, err := clientcmd.RESTConfigFromKubeConfig([]byte(k.on(t, k.site, "cat .kube/config")))
	noError(t, err)
	config.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil } // the machines are local
	writes := startWriter(t, config, fmt.Sprint(time.Now().Unix()))
	config.NegotiatedSerializer = serializer.NewCodecFactory(runtime.NewScheme())
	config.Timeout = 5 * time.Second
	api, err := rest.UnversionedRESTClientFor(config)
	noError(t, err)
	w := &workloadWatch{api: api, lastRunning: map[workloadContainer]time.Time{}, cordoned: map[string][]time.Time{}}
	noError(t, w.sample(t.Context()))
	writes.more(t, 2)

	var attempts []agentAttempt
	stopSamples := repeat(t, func() { _ = w.sample(t.Context()) }) // the writer reports API outages
	stopAttempts := repeat(t, func() {
		if len(k.workers) > 0 { // a single node is expected to have outages
			attempts = append(attempts, k.tryAgent(t.Context(), k.nodes()[len(attempts)%len(k.nodes())]))
		}
	})
	start := time.Now()
	change()
	took := time.Since(start)
	writes.more(t, 2)
	testlog.Printf(t, "RESULT: %.0f s; API: %s", took.Seconds(), writes.end())
	writes.stop()
	stopSamples()
	stopAttempts()
	if lost := writes.missing(t); len(lost) > 0 {
		t.Errorf("acknowledged writes are missing: %q", lost)
	}

	noError(t, w.sample(t.Context()))
	var stopped []string
	for c, at := range w.lastRunning {
		if at.Equal(w.sampled) {
			continue
		}
		stopped = append(stopped, at.Format(clock)+" "+c.pod+" on "+c.node)
		if len(k.workers) > 0 && !w.wasCordoned(c.node, at) {
			t.Errorf("%s stopped at %s, while %s was not being drained", c.pod, at.Format(clock), c.node)
		}
	}
	slices.Sort(stopped)
	testlog.Printf(t, "RESULT: %d workload containers restarted or moved:\n%s", len(stopped),
		strings.Join(stopped, "\n"))
	if len(k.workers) > 0 {
		w.checkAttempts(t, attempts, k.planes)
	}
	return slices.Sorted(maps.Keys(w.cordoned))
}

// repeat calls do every two seconds. The returned function stops that, and waits for the last call.
func repeat(t *testing.T, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-time.After(2 * time.Second):
				do()
			case <-ctx.Done():
				return
			}
		}
	})

	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

type workloadContainer struct{ node, pod, id string }

// workloadWatch records when the containers in the default namespace ran, and when nodes were cordoned.
type workloadWatch struct {
	api         *rest.RESTClient
	sampled     time.Time
	lastRunning map[workloadContainer]time.Time
	cordoned    map[string][]time.Time
}

func (w *workloadWatch) sample(ctx context.Context) error {
	var nodes corev1.NodeList
	var pods corev1.PodList
	if err := errors.Join(callAPI(ctx, w.api.Get().AbsPath("/api/v1/nodes"), nil, &nodes),
		callAPI(ctx, w.api.Get().AbsPath("/api/v1/namespaces/default/pods"), nil, &pods)); err != nil {
		return err
	}

	w.sampled = time.Now()
	for _, n := range nodes.Items {
		if n.Spec.Unschedulable {
			w.cordoned[n.Name] = append(w.cordoned[n.Name], w.sampled)
		}
	}

	for _, p := range pods.Items {
		for _, c := range p.Status.ContainerStatuses {
			if c.State.Running != nil && p.Labels["app"] != "" {
				w.lastRunning[workloadContainer{p.Spec.NodeName, p.Name, c.ContainerID}] = w.sampled
			}
		}
	}
	return nil
}

// wasCordoned allows for the interval between samples, and for samples that failed.
func (w *workloadWatch) wasCordoned(node string, at time.Time) bool {
	return slices.ContainsFunc(w.cordoned[node], func(t time.Time) bool { return t.Sub(at).Abs() < 15*time.Second })
}

// agentAttempt is the result of kubectl logs and exec for the agent on one node.
type agentAttempt struct {
	node string
	at   time.Time
	err  error
}

func (k kubeadmCluster) tryAgent(ctx context.Context, node string) agentAttempt {
	at := time.Now()
	r, err := k.Run(ctx, k.site, reachAgent("timeout 10 kubectl ", node, "sh -c true"))
	if err == nil && r.ExitCode != 0 {
		err = fmt.Errorf("exit code %d: %s", r.ExitCode, strings.TrimSpace(r.Stderr))
	}
	return agentAttempt{node, at, err}
}

// checkAttempts checks that logs and exec failed only during restarts. A restart is short, and causes no errors about
// trust or permissions, with one exception: the kubelet of a control plane node asks its own API server, which may deny
// a request before it has loaded the roles (kubernetes/kubernetes#121635).
func (w *workloadWatch) checkAttempts(t *testing.T, attempts []agentAttempt, planes []string) {
	t.Helper()
	const longestRestart = 45 * time.Second
	distrust := regexp.MustCompile(`x509|Forbidden|Unauthorized|logged in`)
	failingSince := map[string]time.Time{}
	for _, a := range attempts {
		if a.err == nil {
			delete(failingSince, a.node)
			continue
		}
		if failingSince[a.node].IsZero() || w.wasCordoned(a.node, a.at) {
			failingSince[a.node] = a.at
		}

		failure := fmt.Sprintf("%s logs or exec on %s: %v", a.at.Format(clock), a.node, a.err)
		mayBeStarting := slices.Contains(planes, a.node) &&
			strings.Contains(failure, "Forbidden (user=kube-apiserver-kubelet-client")
		if (distrust.MatchString(failure) && !mayBeStarting) || a.at.Sub(failingSince[a.node]) > longestRestart {
			t.Errorf("%s; want no trust error, and no outage longer than %v", failure, longestRestart)
		} else {
			testlog.Print(t, failure)
		}
	}
}
