package policy

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

const (
	// maxNamespaceWatches is the largest number of namespaces whose Pods are watched separately. One watch of all Pods
	// replaces more than that.
	maxNamespaceWatches = 16
	// An unused watch stops after idleWatchTime. The delay keeps short Jobs from listing all Pods repeatedly.
	idleWatchTime = 10 * time.Minute
)

// peerWatches watches the Pods of the namespaces in which policies select peers. If each of 5,000 nodes watched all
// Pods, the API servers would send every change of a Pod 5,000 times.
type peerWatches struct {
	// start begins to watch the Pods of a namespace, which may be metav1.NamespaceAll.
	start   func(namespace string) (cache.SharedIndexInformer, context.CancelFunc)
	running map[string]*peerWatch // by namespace
}

type peerWatch struct {
	informer cache.SharedIndexInformer
	stop     context.CancelFunc
	lastUsed time.Time
}

// pods returns at least the Pods of the namespaces. It reports false until it has read all of them. It starts and
// stops watches as needed.
func (w *peerWatches) pods(namespaces []string, now time.Time) (pods []*corev1.Pod, complete bool) {
	if len(namespaces) > maxNamespaceWatches {
		namespaces = []string{metav1.NamespaceAll}
	}
	if w.running == nil {
		w.running = map[string]*peerWatch{}
	}

	complete = true
	for _, namespace := range namespaces {
		watch := w.running[namespace]
		if watch == nil {
			watch = &peerWatch{}
			watch.informer, watch.stop = w.start(namespace)
			w.running[namespace] = watch
		}
		watch.lastUsed = now
		complete = complete && watch.informer.HasSynced()
		pods = append(pods, cached[corev1.Pod](watch.informer)...)
	}

	for namespace, watch := range w.running {
		if now.Sub(watch.lastUsed) > idleWatchTime {
			watch.stop()
			delete(w.running, namespace)
		}
	}
	return pods, complete
}
