package policy

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// api holds cached copies of the API objects. It always watches the policies, the namespaces and the node's own Pods.
// It watches other Pods only where a policy needs them; see peerWatches.
type api struct {
	policies, namespaces, localPods cache.SharedIndexInformer
	peers                           peerWatches
	// changed receives a value after a change of a field that policies depend on.
	changed    chan struct{}
	connection connection
}

// watchAPI starts the watches, which run until ctx ends.
func watchAPI(ctx context.Context, config *rest.Config, node string) (*api, error) {
	a := &api{changed: make(chan struct{}, 1)}
	config = rest.CopyConfig(config)
	config.UserAgent = "kubewright-policy/" + version
	config.ContentType = runtime.ContentTypeProtobuf
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	config.Wrap(a.connection.wrap)

	core, err := clientFor(config, "/api", corev1.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	networking, err := clientFor(config, "/apis", networkingv1.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}

	const everywhere = metav1.NamespaceAll
	everything := fields.Everything()
	onThisNode := fields.OneTermEqualSelector("spec.nodeName", node)
	a.policies = a.watch(ctx, cache.NewListWatchFromClient(networking, "networkpolicies", everywhere, everything),
		&networkingv1.NetworkPolicy{})
	a.namespaces = a.watch(ctx, cache.NewListWatchFromClient(core, "namespaces", everywhere, everything),
		&corev1.Namespace{})
	a.localPods = a.watch(ctx, cache.NewListWatchFromClient(core, "pods", everywhere, onThisNode), &corev1.Pod{})
	a.peers.start = func(namespace string) (cache.SharedIndexInformer, context.CancelFunc) {
		ctx, stop := context.WithCancel(ctx)
		return a.watch(ctx, cache.NewListWatchFromClient(core, "pods", namespace, everything), &corev1.Pod{}), stop
	}
	return a, nil
}

func clientFor(config *rest.Config, path string, group schema.GroupVersion) (*rest.RESTClient, error) {
	config = rest.CopyConfig(config)
	config.APIPath = path
	config.GroupVersion = &group
	client, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("reading the Pod's credentials: %w", err)
	}
	return client, nil
}

// watch returns an informer that runs until ctx ends.
func (a *api) watch(ctx context.Context, source cache.ListerWatcher, kind runtime.Object) cache.SharedIndexInformer {
	notify := func(any) {
		select {
		case a.changed <- struct{}{}:
		default: // a notification is already pending
		}
	}

	const noResync = 0
	informer := cache.NewSharedIndexInformer(source, kind, noResync, cache.Indexers{})
	// These two calls fail only for an informer that has been started.
	_ = informer.SetTransform(func(object any) (any, error) { return essentials(object), nil })
	_, _ = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: notify, DeleteFunc: notify,
		UpdateFunc: func(before, after any) {
			if !reflect.DeepEqual(before, after) {
				notify(after)
			}
		}})
	go informer.RunWithContext(ctx)
	return informer
}

// essentials returns a copy of an object with only the fields that policies depend on. This saves memory, and keeps
// the environment variables of other Pods out of it. Without its resource version, an object also stays equal across
// irrelevant updates.
func essentials(object any) any {
	identity := func(m metav1.ObjectMeta) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, Labels: m.Labels}
	}

	switch o := object.(type) {
	case *corev1.Namespace:
		return &corev1.Namespace{ObjectMeta: identity(o.ObjectMeta)}
	case *networkingv1.NetworkPolicy:
		return &networkingv1.NetworkPolicy{ObjectMeta: identity(o.ObjectMeta), Spec: o.Spec}
	case *corev1.Pod:
		// kube-router looks for named ports only in regular containers, but sidecars have them too.
		var ports []corev1.ContainerPort
		for _, c := range slices.Concat(o.Spec.Containers, o.Spec.InitContainers) {
			ports = append(ports, c.Ports...)
		}
		pod := &corev1.Pod{ObjectMeta: identity(o.ObjectMeta),
			Spec: corev1.PodSpec{NodeName: o.Spec.NodeName, HostNetwork: o.Spec.HostNetwork,
				Containers: []corev1.Container{{Ports: ports}}},
			Status: corev1.PodStatus{PodIP: o.Status.PodIP, PodIPs: o.Status.PodIPs}}
		if hasFinished(o) {
			pod.Status.Phase = o.Status.Phase
		}
		return pod
	}
	return object
}

// synced reports whether the permanent watches have read all existing objects.
func (a *api) synced() bool {
	return a.policies.HasSynced() && a.namespaces.HasSynced() && a.localPods.HasSynced()
}

// cached returns the objects that an informer holds. Callers must not change them.
func cached[T any](informer cache.SharedIndexInformer) []*T {
	var list []*T
	for _, object := range informer.GetStore().List() {
		list = append(list, object.(*T))
	}
	return list
}
