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

// Look reads the metrics. It reads the audit log only if a deprecated API is in use.
func (r EndingAPIsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	found, err := endingAPIs(ctx, c)
	if err != nil || len(found) == 0 || r.AuditLog == "" {
		return found, err
	}

	log, err := env.Files.Open(r.AuditLog)
	if errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	if err != nil {
		return nil, err
	}

	by, err := deprecatedAPIClients(log)
	if err := errors.Join(err, log.Close()); err != nil {
		return nil, fmt.Errorf("reading %s: %w", r.AuditLog, err)
	}
	for i := range found {
		found[i].By = by[found[i].Name]
	}
	return found, nil
}

// metricLabel matches one label of a metric.
var metricLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)

// endingAPIs returns the APIs scheduled for removal that were requested from an API server.
func endingAPIs(ctx context.Context, c *kube.Client) ([]EndingAPI, error) {
	const metric = "apiserver_requested_deprecated_apis{"
	found := []EndingAPI{}
	err := c.Metrics(ctx, func(line string) {
		if !strings.HasPrefix(line, metric) {
			return
		}
		of := map[string]string{}
		for _, l := range metricLabel.FindAllStringSubmatch(line, -1) {
			of[l[1]] = l[2]
		}
		if of["removed_release"] != "" {
			found = append(found, EndingAPI{Name: apiName(of["group"], of["version"], of["resource"]),
				Removed: of["removed_release"]})
		}
	})

	slices.SortFunc(found, func(a, b EndingAPI) int { return strings.Compare(a.Name, b.Name) })
	// The metric has one series per subresource, so remove duplicates.
	return slices.CompactFunc(found, func(a, b EndingAPI) bool { return a.Name == b.Name }), err
}

func apiName(group, version, of string) string {
	return strings.TrimPrefix(group+"/"+version, "/") + " " + of
}

// deprecatedAPIClients reads an audit log (audit.k8s.io/v1) and returns the clients of each API that is scheduled for
// removal.
func deprecatedAPIClients(log io.Reader) (map[string][]string, error) {
	by := map[string][]string{}
	lines := bufio.NewReader(log)
	for {
		line, err := lines.ReadString('\n')
		var e struct {
			User      struct{ Username string }
			UserAgent string
			ObjectRef struct{ APIGroup, APIVersion, Resource string }
		}
		if strings.Contains(line, `"k8s.io/removed-release"`) && json.Unmarshal([]byte(line), &e) == nil {
			program, _, _ := strings.Cut(e.UserAgent, " ")
			name := apiName(e.ObjectRef.APIGroup, e.ObjectRef.APIVersion, e.ObjectRef.Resource)
			who := e.User.Username +
				" (" + program + ")"
			if i, known := slices.BinarySearch(by[name], who); !known {
				by[name] = slices.Insert(by[name], i, who)
			}
		}
		if errors.Is(err, io.EOF) {
			return by, nil
		}
		if err != nil {
			return nil, err
		}
	}
}
