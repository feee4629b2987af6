package kubehealth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// reportTime is the time limit of a report. It exceeds the 15 s that the client allows for one request.
	reportTime = 20 * time.Second
	// maxRequests is the number of requests that one report has in flight.
	maxRequests = 16
)

// query connects to the API and calls read with a time limit. It reduces an error from read to one printable line.
func query[T any](ctx context.Context, env *resource.Env, api kubeapi.API, limit time.Duration,
	read func(context.Context, *kube.Client) (T, error),
) (result T, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	c, err := api.Open(ctx, env)
	if err != nil {
		return result, err
	}
	result, err = read(ctx, c)
	switch {
	case err == nil:
		return result, nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return result, fmt.Errorf("the API server %s did not finish responding within %s", c.Server, limit)
	}
	return result, errors.New(kube.OneLine(err.Error()))
}

func coreRef(kind, namespace, name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: kind, Namespace: namespace, Name: name}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
