package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

const inDefault = "/api/v1/namespaces/default/"

// oldClient polls the API like a program that reads its token and CA only at startup.
func oldClient() error {
	c, err := inCluster()
	if err != nil {
		return err
	}
	repeat("old-client", time.Second/2, func() error {
		return c.request(http.MethodGet, inDefault+"serviceaccounts/default", "")
	})
	return nil
}

// exerciseAPIServer repeatedly sends requests that make the API server act as a client of a webhook, an aggregated API
// and the kubelet of the given Pod. It rereads the token and CA for each request.
func exerciseAPIServer(pod string) {
	var all sync.WaitGroup
	for _, r := range []struct{ name, method, path, body string }{
		{"webhook", http.MethodPost, inDefault + "configmaps?dryRun=All",
			`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cast", "labels": {"cast": "asked"}}}`},
		{"aggregated", http.MethodGet, "/apis/metrics.k8s.io/v1beta1/nodes", ""},
		{"logs", http.MethodGet, inDefault + "pods/" + pod + "/log?tailLines=1", ""},
	} {
		all.Go(func() {
			repeat(r.name, time.Second, func() error {
				c, err := inCluster()
				if err != nil {
					return err
				}
				return c.request(r.method, r.path, r.body)
			})
		})
	}

	all.Wait()
}

// repeat calls do periodically and logs each result, as "NAME ok" or as NAME followed by the error.
func repeat(name string, every time.Duration, do func() error) {
	for range time.Tick(every) {
		outcome := "ok"
		if err := do(); err != nil {
			outcome = strings.Join(strings.Fields(err.Error()), " ")
		}
		log.Println(name, outcome)
	}
}

// apiClient opens a new connection for each request, because an open connection would outlive the certificates that it
// was established with.
type apiClient struct {
	server, token string
	http          *http.Client
}

func inCluster() (apiClient, error) {
	const dir = "/var/run/secrets/kubernetes.io/serviceaccount/"
	token, noToken := os.ReadFile(dir + "token")
	ca, noCA := os.ReadFile(dir + "ca.crt")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca) // if there are none, every request fails with a TLS error
	server := net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))
	return newAPIClient("https://"+server, string(token), roots), errors.Join(noToken, noCA)
}

func newAPIClient(server, token string, roots *x509.CertPool) apiClient {
	return apiClient{server, token, &http.Client{Timeout: 20 * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}}
}

// request sends a request, and retries once after the errors that an API server restart causes.
func (c apiClient) request(method, path, body string) error {
	status, err := c.once(method, path, body)
	if status == http.StatusTooManyRequests || errors.Is(err, syscall.ECONNREFUSED) ||
		errors.Is(err, syscall.ECONNRESET) {
		time.Sleep(time.Second) // like client-go's back-off
		_, err = c.once(method, path, body)
	}
	return err
}

// once sends a request without retries, and returns the HTTP status, or 0 if there is no response. A status of 300 or
// more is also an error, which quotes the start of the response.
func (c apiClient) once(method, path, body string) (status int, err error) {
	request, err := http.NewRequest(method, c.server+path, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("Content-Type", "application/json")
	reply, err := c.http.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = reply.Body.Close() }()

	replyBody, err := io.ReadAll(reply.Body)
	if reply.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %.600s", reply.Status, replyBody)
	}
	return reply.StatusCode, err
}
