package kube

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// KubeletTime limits a request that an API server forwards to a kubelet. Such a request has several steps: the API
// server reads the Node and connects, and the kubelet queries the API to authorize the request.
const KubeletTime = 12 * time.Second

// PingKubelet requests a kubelet's /healthz through the API server. It returns why the API server cannot use the
// kubelet, or "" if it can. Reaching the deadline of ctx counts as such a reason. An error means that the API server
// itself was not reached.
func (c *Client) PingKubelet(ctx context.Context, node string) (why string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		"https://"+c.Server+"/api/v1/nodes/"+url.PathEscape(node)+"/proxy/healthz", nil)
	if err != nil {
		return "", err
	}
	response, err := c.http.Do(request)
	if errors.Is(err, context.DeadlineExceeded) {
		return "the request timed out", nil
	} else if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()

	// These statuses mean that the API server could not connect to the kubelet, or that access was refused.
	switch response.StatusCode {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusUnauthorized, http.StatusForbidden:
		return failureOf(response), nil
	}
	return "", nil
}

// failureOf returns the message of a failed request that the API server forwarded to a kubelet.
func failureOf(answer *http.Response) string {
	failure := metav1.Status{Message: answer.Status}
	_ = json.NewDecoder(io.LimitReader(answer.Body, maxLog)).Decode(&failure) // a proxy may send plain text
	return OneLine(failure.Message)
}
