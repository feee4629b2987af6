package kubenode

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// HandlerUsersReport finds the unfinished Pods that need certain runtime handlers on their nodes. Its result is a list
// of HandlerUser.
type HandlerUsersReport struct {
	API kubeapi.API `json:"api"`
	// Handlers maps each node to the handlers in question.
	Handlers map[string][]string `json:"handlers"`
}

// HandlerUser is the first Pod that needs a handler on a node.
type HandlerUser struct {
	Node    string `json:"node"`
	Handler string `json:"handler"`
	Pod     string `json:"pod"`
}

// ID is the same on every host.
func (HandlerUsersReport) ID() resource.ID {
	return resource.ID{Kind: "handler-users", Name: "cluster"}
}

// Look reads the Pods only if a RuntimeClass names one of the handlers.
func (r HandlerUsersReport) Look(ctx context.Context, env *resource.Env) ([]HandlerUser, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	handlerOfClass, err := r.classes(ctx, c)
	users := []HandlerUser{}
	if err != nil || len(handlerOfClass) == 0 {
		return users, err
	}

	isListed := map[HandlerUser]bool{}
	err = c.EachPod(ctx, "status.phase!=Succeeded,status.phase!=Failed", func(pod *corev1.Pod) {
		if pod.Spec.RuntimeClassName == nil {
			return
		}
		user := HandlerUser{Node: pod.Spec.NodeName, Handler: handlerOfClass[*pod.Spec.RuntimeClassName]}
		if slices.Contains(r.Handlers[user.Node], user.Handler) && !isListed[user] {
			isListed[user] = true
			user.Pod = kube.NameOf(pod)
			users = append(users, user)
		}
	})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading Pods: %w", err))
	}
	return users, nil
}

// classes maps the RuntimeClasses of the handlers in question to their handlers.
func (r HandlerUsersReport) classes(ctx context.Context, c *kube.Client) (map[string]string, error) {
	inQuestion := map[string]bool{}
	for _, handlers := range r.Handlers {
		for _, handler := range handlers {
			inQuestion[handler] = true
		}
	}

	handlerOfClass := map[string]string{}
	classes := kube.Ref{APIVersion: "node.k8s.io/v1", Kind: "RuntimeClass"}
	err := c.Visit(ctx, classes, kube.Query{}, func(class *nodev1.RuntimeClass) {
		if inQuestion[class.Handler] {
			handlerOfClass[class.Name] = class.Handler
		}
	})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading RuntimeClasses: %w", err))
	}
	return handlerOfClass, nil
}
