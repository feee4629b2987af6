// Package kube is a Kubernetes API client that uses credentials from a host. It applies, gets, lists, patches, deletes
// and evicts objects, and checks readiness. It knows nothing about resources, hosts or cluster components, and reads no
// files.
package kube

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// FieldManager is Kubewright's field manager name for server-side apply.
const FieldManager = "kubewright"

// requestTime is the timeout of a request. An API server's own timeout is one minute (kube-apiserver
// --request-timeout), but these requests take milliseconds.
const requestTime = 15 * time.Second

// Client talks to one API server, which was ready when the client was opened. It is safe for concurrent use.
type Client struct {
	// Server is the API server's address: "10.0.0.11:6443".
	Server string

	http    *http.Client
	rest    *rest.RESTClient
	dynamic *dynamic.DynamicClient
	// reader reads typed objects and lists. Unlike rest, it decodes protobuf.
	reader *rest.RESTClient
	// bulkReader is like reader, for the further pages of a long list.
	bulkReader *rest.RESTClient
	// anonymous is the configuration without credentials.
	anonymous *rest.Config
	// lost is set after a server failure, so that the Pool switches to another server.
	lost       atomic.Bool
	events     eventCache
	discovered discoveryCache
}

// Open returns a client for the first ready server in servers ("10.0.0.11:6443"). The kubeconfig must embed its
// credentials; its server address is ignored. If no server is ready, the error is an *UnreachableError.
func Open(ctx context.Context, kubeconfig []byte, servers []string) (*Client, error) {
	return OpenFor(ctx, "", kubeconfig, servers)
}

// OpenFor is like Open, but each request names an operator in the audit log, unless that name is empty.
func OpenFor(ctx context.Context, operator string, kubeconfig []byte, servers []string) (*Client, error) {
	cfg, err := config(kubeconfig)
	if err != nil {
		return nil, err
	}
	if operator != "" {
		cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return namesOperator{next, operator} })
	}
	httpClient, err := rest.HTTPClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("invalid credentials in the kubeconfig: %w", err)
	}

	server, err := pick(ctx, httpClient, servers)
	if err != nil {
		httpClient.CloseIdleConnections()
		return nil, err
	}
	cfg.Host = "https://" + server
	restClient, err := rest.UnversionedRESTClientForConfigAndClient(dynamic.ConfigFor(cfg), httpClient)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", server, err)
	}

	// Typed reads need a second client, whose codecs also decode protobuf.
	cfg.GroupVersion = new(corev1.SchemeGroupVersion)
	cfg.NegotiatedSerializer = readCodecs()
	reader, err := rest.RESTClientForConfigAndClient(cfg, httpClient)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", server, err)
	}
	bulkReader, err := newBulkReader(cfg)
	if err != nil {
		return nil, fmt.Errorf("creating a client for %s: %w", server, err)
	}
	return &Client{Server: server, http: httpClient, rest: restClient, dynamic: dynamic.New(restClient),
		reader: reader, bulkReader: bulkReader, anonymous: rest.AnonymousClientConfig(cfg)}, nil
}

// newBulkReader returns a client that uses HTTP/1.1, and connects only when it is used. An API server writes a list
// item by item, which costs it twice as much CPU time over HTTP/2.
func newBulkReader(cfg *rest.Config) (*rest.RESTClient, error) {
	cfg = rest.CopyConfig(cfg)
	cfg.NextProtos = []string{"http/1.1"}
	return rest.RESTClientFor(cfg)
}

// config returns the client configuration for a kubeconfig. It rejects a kubeconfig that disables TLS verification, or
// that would make the client read a file or run a program.
func config(kubeconfig []byte) (*rest.Config, error) {
	cfg, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("reading the kubeconfig: %w", err)
	}
	tlsConfig := cfg.TLSClientConfig
	if tlsConfig.Insecure || tlsConfig.CAFile != "" || tlsConfig.CertFile != "" || tlsConfig.KeyFile != "" ||
		cfg.BearerTokenFile != "" || cfg.ExecProvider != nil || cfg.AuthProvider != nil {
		return nil, fmt.Errorf("the kubeconfig refers to files or programs, or has no CA; its credentials must be embedded")
	}

	cfg.QPS = -1 // no rate limit: a host requests only a few dozen objects
	cfg.Timeout = requestTime
	cfg.DisableCompression = true // on a local network, compressing a large list takes longer than sending it
	cfg.UserAgent = FieldManager
	cfg.WarningHandler = rest.NoWarnings{}

	// API servers are on the local network, so ignore the host's proxy. Setting Proxy also stops client-go from caching
	// the transport, which would make separate clients share their connections.
	cfg.Proxy = func(*http.Request) (*url.URL, error) { return nil, nil }
	cfg.Wrap(func(next http.RoundTripper) http.RoundTripper { return noEvictionRetry{next} })
	return cfg, nil
}

// noEvictionRetry removes Retry-After from eviction responses, so that the caller learns immediately that an eviction
// was refused. Otherwise client-go would retry silently for minutes.
type noEvictionRetry struct{ http.RoundTripper }

func (t noEvictionRetry) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(r)
	if err == nil && strings.HasSuffix(r.URL.Path, "/"+eviction) {
		answer.Header.Del("Retry-After")
	}
	return answer, err
}

// eviction is the Pod subresource for evictions.
const eviction = "eviction"

// anonymousClient returns a new HTTP client that sends no credentials.
func (c *Client) anonymousClient() (*http.Client, error) { return rest.HTTPClientFor(c.anonymous) }

// Close closes idle connections.
func (c *Client) Close() {
	c.http.CloseIdleConnections()
	c.bulkReader.Client.CloseIdleConnections()
}

// Get reads an object.
func (c *Client) Get(ctx context.Context, r Ref) (*unstructured.Unstructured, error) {
	api, err := c.resource(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.result(api.Get(ctx, r.Name, metav1.GetOptions{}))
}

// GetCached is like Get, but reads from the API server's cache (see Cached).
func (c *Client) GetCached(ctx context.Context, r Ref) (*unstructured.Unstructured, error) {
	api, err := c.resource(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.result(api.Get(ctx, r.Name, metav1.GetOptions{ResourceVersion: cached}))
}

// Apply applies an object with forced server-side apply and returns the result. A dry run changes nothing.
func (c *Client) Apply(ctx context.Context, object *unstructured.Unstructured, dryRun bool) (*unstructured.Unstructured,
	error) {
	r := RefOf(object)
	api, err := c.resource(ctx, r)
	if err != nil {
		return nil, err
	}
	o := metav1.ApplyOptions{FieldManager: FieldManager, Force: true}
	if dryRun {
		o.DryRun = []string{metav1.DryRunAll}
	}
	return c.result(api.Apply(ctx, r.Name, object, o))
}

// Patch patches an object or one of its subresources ("approval", "status").
func (c *Client) Patch(ctx context.Context, r Ref, kind types.PatchType, patch []byte,
	subresources ...string) (*unstructured.Unstructured, error) {
	api, err := c.resource(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.result(api.Patch(ctx, r.Name, kind, patch, metav1.PatchOptions{FieldManager: FieldManager},
		subresources...))
}

// Log returns the last lines of a container's log, or of the log from before its last restart if previous is set.
func (c *Client) Log(ctx context.Context, namespace, pod, container string, previous bool, lines int) ([]string,
	error) {
	query := url.Values{
		"container": {container}, "previous": {strconv.FormatBool(previous)}, "tailLines": {strconv.Itoa(lines)},
	}
	logURL := url.URL{
		Scheme: "https", Host: c.Server, Path: "/api/v1/namespaces/" + namespace + "/pods/" + pod + "/log",
		RawQuery: query.Encode(),
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, logURL.String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err // the kubelet may be at fault, so do not mark the server as lost
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("reading the log of %s/%s: %s", namespace, pod, failureOf(response))
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxLog))
	return strings.Split(strings.TrimSpace(string(text)), "\n"), err
}

// Metrics calls visit for each line of the API server's /metrics, without holding the whole response in memory.
func (c *Client) Metrics(ctx context.Context, visit func(string)) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.Server+"/metrics", nil)
	if err != nil {
		return err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return c.noteFailure(err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("reading the metrics of %s: %s", c.Server, response.Status)
	}
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		visit(lines.Text())
	}
	return lines.Err()
}

// maxLog is the number of log bytes that are read.
const maxLog = 64 << 10

// Delete deletes an object, and its dependents in the background. A missing object is not an error.
func (c *Client) Delete(ctx context.Context, r Ref) error {
	api, err := c.resource(ctx, r)
	if err != nil {
		return err
	}
	err = api.Delete(ctx, r.Name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
	if IsNotFound(err) {
		return nil
	}
	return c.noteFailure(err)
}

// DeleteNow deletes the given instance of a Pod with grace period 0. Use it for Pods that no longer run anywhere. It
// is not an error if the Pod is gone or was replaced by another with the same name.
func (c *Client) DeleteNow(ctx context.Context, pod *corev1.Pod) error {
	return c.deleteByUID(ctx, pod, new(int64(0)))
}

// DeleteGracefully is like DeleteNow, but honors the Pod's grace period.
func (c *Client) DeleteGracefully(ctx context.Context, pod *corev1.Pod) error {
	return c.deleteByUID(ctx, pod, nil)
}

// deleteByUID deletes a Pod only if it still has the same UID. grace is in seconds; nil keeps the Pod's own period.
func (c *Client) deleteByUID(ctx context.Context, pod *corev1.Pod, grace *int64) error {
	r := PodRef(pod.Namespace, pod.Name)
	api, err := c.resource(ctx, r)
	if err != nil {
		return err
	}

	err = api.Delete(ctx, r.Name, metav1.DeleteOptions{
		GracePeriodSeconds: grace, Preconditions: &metav1.Preconditions{UID: new(pod.UID)},
		PropagationPolicy: new(metav1.DeletePropagationBackground),
	})
	if IsNotFound(err) || IsConflict(err) { // the Pod is gone, or another Pod has taken its name
		return nil
	}
	return c.noteFailure(err)
}

// Evict requests the graceful eviction of the given instance of a Pod. If a PodDisruptionBudget blocks it, the error
// has a BudgetCause. It is not an error if the Pod is gone or was replaced by another with the same name.
func (c *Client) Evict(ctx context.Context, pod *corev1.Pod) error { return c.evict(ctx, pod, false) }

// EvictDryRun returns the error that Evict would return, and changes nothing.
func (c *Client) EvictDryRun(ctx context.Context, pod *corev1.Pod) error {
	return c.evict(ctx, pod, true)
}

// evict requests a Pod's eviction through the Eviction API, only if the Pod still has the same UID.
func (c *Client) evict(ctx context.Context, pod *corev1.Pod, dryRun bool) error {
	r := PodRef(pod.Namespace, pod.Name)
	api, err := c.resource(ctx, r)
	if err != nil {
		return err
	}

	createOptions := metav1.CreateOptions{}
	deleteOptions := map[string]any{"preconditions": map[string]any{"uid": string(pod.UID)}}
	if dryRun {
		// Mark both the request and the Eviction as a dry run, because a webhook with side effects may check only one.
		createOptions.DryRun = []string{metav1.DryRunAll}
		deleteOptions["dryRun"] = []any{metav1.DryRunAll}
	}

	body := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "policy/v1", "kind": "Eviction",
		"metadata":      map[string]any{"namespace": r.Namespace, "name": r.Name},
		"deleteOptions": deleteOptions,
	}}
	response, err := api.Create(ctx, body, createOptions, eviction)

	// For a Pod with several PodDisruptionBudgets, the API reports the failure with a successful HTTP status (Create in
	// pkg/registry/core/pod/storage/eviction.go, Kubernetes v1.37).
	if err == nil && response.GetKind() == "Status" {
		if outcome, _, _ := unstructured.NestedString(response.Object, "status"); outcome == metav1.StatusFailure {
			return apierrors.FromObject(response)
		}
	}
	if IsNotFound(err) || IsConflict(err) { // the Pod is gone, or another Pod has taken its name
		return nil
	}
	return c.noteFailure(err)
}

// resource returns the dynamic client for a kind.
func (c *Client) resource(ctx context.Context, r Ref) (dynamic.ResourceInterface, error) {
	k, err := c.kindOf(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.dynamic.Resource(k.resource()).Namespace(r.Namespace), nil
}

func (c *Client) result(u *unstructured.Unstructured, err error) (*unstructured.Unstructured, error) {
	if err != nil {
		return nil, c.noteFailure(err)
	}
	return u, nil
}

// noteFailure marks the client as lost after a server failure. If the server did not respond, it returns an
// *UnreachableError, and otherwise err.
func (c *Client) noteFailure(err error) error {
	code := status(err)
	if err == nil || errors.Is(err, context.Canceled) || (code != 0 && code < http.StatusInternalServerError) {
		return err
	}
	c.lost.Store(true)
	if code == 0 {
		reason := c.Server + ": it was ready, but then failed: " + rootCause(err).Error()
		return &UnreachableError{Reasons: []string{reason}, Before: true}
	}
	return err
}
