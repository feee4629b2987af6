package kubeapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// EndingAPIsReport finds deprecated API versions that are in use and that a later Kubernetes version removes. An API
// server's metrics show the requests since its start, and its audit log identifies the clients. The result is a list of
// EndingAPI.
type EndingAPIsReport struct {
	// API selects a single API server, because each server has its own metrics.
	API API `json:"api"`
	// AuditLog is the path of the audit log, or empty if there is none.
	AuditLog string `json:"auditLog,omitempty"`
}

// EndingAPI is a deprecated API version that is in use.
type EndingAPI struct {
	// Name consists of the group, version and resource: "flowcontrol.apiserver.k8s.io/v1beta3 flowschemas".
	Name string `json:"name"`
	// Removed is the first Kubernetes version that no longer serves the API: "1.32".
	Removed string `json:"removed"`
	// By lists the users and programs that requested the API, sorted: "alice (kubectl/v1.30.1)". The audit log may not
	// include all of them.
	By []string `json:"by,omitempty"`
}

// ID is the same on every host.
func (EndingAPIsReport) ID() resource.ID { return resource.ID{Kind: "ending-apis", Name: "machine"} }

// Look returns the deprecated APIs that the API server's metrics show as requested. If there are any, it adds their
// clients from the audit log.
func (r EndingAPIsReport) Look(ctx context.Context, env *resource.Env) ([]EndingAPI, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	apis, err := endingAPIs(ctx, c)
	if err != nil || len(apis) == 0 || r.AuditLog == "" {
		return apis, err
	}

	log, err := env.Files.Open(r.AuditLog)
	if errors.Is(err, fs.ErrNotExist) {
		return apis, nil
	}
	if err != nil {
		return nil, err
	}

	clientsByAPI, err := deprecatedAPIClients(log)
	if err := errors.Join(err, log.Close()); err != nil {
		return nil, fmt.Errorf("reading %s: %w", r.AuditLog, err)
	}
	for i := range apis {
		apis[i].By = clientsByAPI[apis[i].Name]
	}
	return apis, nil
}

// metricLabel matches one label of a metric.
var metricLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)

// endingAPIs returns the APIs scheduled for removal that were requested from an API server.
func endingAPIs(ctx context.Context, c *kube.Client) ([]EndingAPI, error) {
	const metric = "apiserver_requested_deprecated_apis{"
	apis := []EndingAPI{}
	err := c.Metrics(ctx, func(line string) {
		if !strings.HasPrefix(line, metric) {
			return
		}
		labels := map[string]string{}
		for _, match := range metricLabel.FindAllStringSubmatch(line, -1) {
			labels[match[1]] = match[2]
		}
		if labels["removed_release"] != "" {
			apis = append(apis, EndingAPI{Name: apiName(labels["group"], labels["version"], labels["resource"]),
				Removed: labels["removed_release"]})
		}
	})

	slices.SortFunc(apis, func(a, b EndingAPI) int { return strings.Compare(a.Name, b.Name) })
	// The metric has one series per subresource, so remove duplicates.
	return slices.CompactFunc(apis, func(a, b EndingAPI) bool { return a.Name == b.Name }), err
}

func apiName(group, version, of string) string {
	return strings.TrimPrefix(group+"/"+version, "/") + " " + of
}

// deprecatedAPIClients reads an audit log (audit.k8s.io/v1) and returns the clients of each API that is scheduled for
// removal.
func deprecatedAPIClients(log io.Reader) (map[string][]string, error) {
	clientsByAPI := map[string][]string{}
	lines := bufio.NewReader(log)
	for {
		line, err := lines.ReadString('\n')
		var event struct {
			User      struct{ Username string }
			UserAgent string
			ObjectRef struct{ APIGroup, APIVersion, Resource string }
		}
		if strings.Contains(line, `"k8s.io/removed-release"`) && json.Unmarshal([]byte(line), &event) == nil {
			program, _, _ := strings.Cut(event.UserAgent, " ")
			name := apiName(event.ObjectRef.APIGroup, event.ObjectRef.APIVersion, event.ObjectRef.Resource)
			client := event.User.Username + " (" + program + ")"
			if i, known := slices.BinarySearch(clientsByAPI[name], client); !known {
				clientsByAPI[name] = slices.Insert(clientsByAPI[name], i, client)
			}
		}
		// Check the error last, because a final line without a newline arrives together with io.EOF.
		if errors.Is(err, io.EOF) {
			return clientsByAPI, nil
		}
		if err != nil {
			return nil, err
		}
	}
}
