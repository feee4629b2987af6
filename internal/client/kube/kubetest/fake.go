// Package kubetest provides an in-memory Kubernetes API server for tests, served over TLS. It stores, applies and
// patches objects, evicts Pods, and injects failures. It does no defaulting or validation: an applied object is merged
// into the stored one, and lists are replaced as a whole. It tracks the fields that each manager applied, and removes
// those that the manager no longer applies.
package kubetest

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// API is one API server. It is safe for concurrent use.
type API struct {
	// Address is the server's address: "127.0.0.1:43210".
	Address string
	// Kubeconfig holds the credentials for the server.
	Kubeconfig []byte

	server *httptest.Server

	mu       sync.Mutex
	objects  map[kube.Ref]map[string]any
	version  int
	unready  string
	delay    time.Duration // of a readiness check
	fail     func(r *http.Request) *Failure
	requests []string
	logs     map[string]string // by request path
}

// Failure is an error response.
type Failure struct {
	Code    int
	Reason  metav1.StatusReason
	Message string
	Details *metav1.StatusDetails
	// Continue is the token with which a list can go on after its own token has expired.
	Continue string
}

// Token is the bearer token that requests must carry.
const Token = "of-the-test"

// New returns a ready server without objects. The caller must close it.
func New() *API {
	a := &API{objects: map[kube.Ref]map[string]any{}, logs: map[string]string{}}
	a.server = httptest.NewTLSServer(http.HandlerFunc(a.serve))
	a.Address = a.server.Listener.Addr().String()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.server.Certificate().Raw})

	// The kubeconfig's server address is invalid on purpose: kube.Open must ignore it and connect to a.Address.
	config, err := yaml.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": []any{map[string]any{"name": "c", "cluster": map[string]any{"server": "https://nobody.invalid:6443",
			"certificate-authority-data": ca}}},
		"users":    []any{map[string]any{"name": "u", "user": map[string]any{"token": Token}}},
		"contexts": []any{map[string]any{"name": "c", "context": map[string]any{"cluster": "c", "user": "u"}}},
	})
	if err != nil {
		panic(err) // unreachable: the map holds only plain values
	}
	a.Kubeconfig = config
	return a
}

// Close stops the server.
func (a *API) Close() { a.server.Close() }

// SetReady makes the server ready if why is empty, and otherwise unready for that reason ("[-]etcd failed").
func (a *API) SetReady(why string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unready = why
}

// SetReadyDelay makes each readiness check take that long, as on a busy host.
func (a *API) SetReadyDelay(delay time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.delay = delay
}

// SetFailure makes the requests fail for which fail returns a Failure. A nil function disables this.
func (a *API) SetFailure(fail func(r *http.Request) *Failure) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.fail = fail
}

// Put stores an object, given as JSON or YAML, without changes.
func (a *API) Put(object string) {
	u := &unstructured.Unstructured{}
	asJSON, err := yaml.YAMLToJSON([]byte(object))
	if err == nil {
		err = u.UnmarshalJSON(asJSON)
	}
	if err != nil {
		panic(fmt.Sprintf("invalid test object: %v", err))
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.store(kube.RefOf(u), u.Object)
}

// SetLog sets the log of a Pod's containers.
func (a *API) SetLog(namespace, pod, text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.logs["/api/v1/namespaces/"+namespace+"/pods/"+pod+"/log"] = text
}

// SetMetrics sets the response of /metrics.
func (a *API) SetMetrics(text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.logs["/metrics"] = text
}

// Remove deletes an object immediately.
func (a *API) Remove(r kube.Ref) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.objects, r)
}

// Object returns a stored object, or nil.
func (a *API) Object(r kube.Ref) *unstructured.Unstructured {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o := a.objects[r]; o != nil {
		return (&unstructured.Unstructured{Object: o}).DeepCopy()
	}
	return nil
}

// Objects returns all stored objects, in no particular order.
func (a *API) Objects() (list []*unstructured.Unstructured) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, o := range a.objects {
		list = append(list, (&unstructured.Unstructured{Object: o}).DeepCopy())
	}
	return list
}

// Requests returns the requests received since its last call: "PATCH /api/v1/namespaces/a/configmaps/b?dryRun=All&…".
func (a *API) Requests() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.requests
	a.requests = nil
	return r
}

func (a *API) store(r kube.Ref, o map[string]any) {
	a.version++
	u := unstructured.Unstructured{Object: o}
	u.SetResourceVersion(strconv.Itoa(a.version))
	a.objects[r] = o
}

// serve handles every HTTP request. It serves readiness, logs and metrics as text, and everything else as JSON. It
// records all requests except readiness checks.
func (a *API) serve(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.URL.Path == "/readyz" {
		time.Sleep(a.delay)
		if a.unready != "" {
			w.WriteHeader(http.StatusInternalServerError)
			_, _ = io.WriteString(w, "[+]ping ok\n"+a.unready+"\nreadyz check failed\n")
		}
		return
	}

	a.requests = append(a.requests, r.Method+" "+r.URL.RequestURI())
	if text, ok := a.logs[r.URL.Path]; ok && (path.Base(r.URL.Path) == "log" || r.URL.Path == "/metrics") {
		_, _ = io.WriteString(w, text)
		return
	}

	body, failure := a.answer(r)
	w.Header().Set("Content-Type", "application/json")
	if failure != nil {
		if d := failure.Details; d != nil && d.RetryAfterSeconds > 0 {
			w.Header().Set("Retry-After", strconv.Itoa(int(d.RetryAfterSeconds)))
		}
		w.WriteHeader(failure.Code)
		body = map[string]any{
			"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": failure.Code, "reason": failure.Reason,
			"message": failure.Message, "details": failure.Details,
			"metadata": map[string]any{"continue": failure.Continue},
		}
	}
	_ = json.NewEncoder(w).Encode(body)
}

// answer authenticates and executes an API request. It returns the body of the response, or the failure to report.
func (a *API) answer(r *http.Request) (map[string]any, *Failure) {
	if r.Header.Get("Authorization") != "Bearer "+Token {
		return nil, &Failure{Code: http.StatusUnauthorized, Reason: metav1.StatusReasonUnauthorized,
			Message: "Unauthorized"}
	}

	if a.fail != nil {
		if f := a.fail(r); f != nil {
			return nil, f
		}
	}
	if document := a.discovery(r.URL.Path); document != nil {
		return document, nil
	}

	ref, ok := a.parsePath(r.URL.Path)
	if !ok || path.Base(r.URL.Path) == "log" { // serve has already answered requests for logs that exist
		return nil, &Failure{Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound,
			Message: "the server could not find the requested resource"}
	}

	stored := a.objects[ref]
	switch {
	case r.Method == http.MethodGet && ref.Name == "":
		return a.list(ref, r.URL.Query())
	case r.Method == http.MethodPatch && (r.Header.Get("Content-Type") == applyPatch || stored != nil):
		// Only server-side apply can create an object.
		return a.patch(r, ref, stored)
	case stored == nil:
		return nil, &Failure{Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound, Message: ref.String() +
			" not found"}
	case r.Method == http.MethodPost && path.Base(r.URL.Path) == "eviction":
		return a.evict(r, ref, stored)
	case r.Method == http.MethodDelete:
		var options metav1.DeleteOptions
		if err := json.NewDecoder(r.Body).Decode(&options); err != nil {
			return nil, &Failure{Code: http.StatusBadRequest, Reason: metav1.StatusReasonBadRequest,
				Message: err.Error()}
		}
		return a.remove(ref, stored, options)
	}
	return stored, nil
}

// list returns one page of the objects of a kind that match the query's selectors, sorted by namespace and name. It
// rejects a list without paging, so that tests catch such requests.
func (a *API) list(of kube.Ref, query url.Values) (map[string]any, *Failure) {
	labelSelector, err := labels.Parse(query.Get("labelSelector"))
	var fieldSelector fields.Selector
	if err == nil {
		fieldSelector, err = fields.ParseSelector(query.Get("fieldSelector"))
	}

	// A real server would send all objects at once if there is no limit, and also with resourceVersion=0.
	if query.Get("limit") == "" || query.Get("resourceVersion") == "0" {
		err = errors.New("the list is not paged; use Client.Visit")
	}
	if err != nil {
		return nil, &Failure{Code: http.StatusBadRequest, Reason: metav1.StatusReasonBadRequest, Message: err.Error()}
	}

	items := []any{}
	byName := func(x, y kube.Ref) int { return strings.Compare(x.String(), y.String()) }
	for _, r := range slices.SortedFunc(maps.Keys(a.objects), byName) {
		u := unstructured.Unstructured{Object: a.objects[r]}
		sameKind := r.APIVersion == of.APIVersion && r.Kind == of.Kind
		inNamespace := of.Namespace == "" || r.Namespace == of.Namespace
		if sameKind && inNamespace &&
			labelSelector.Matches(labels.Set(u.GetLabels())) && fieldSelector.Matches(fieldsByPath(u)) {
			items = append(items, u.Object)
		}
	}

	// The continue token is the index of the next item. Missing parameters count as 0.
	from, _ := strconv.Atoi(query.Get("continue"))
	limit, _ := strconv.Atoi(query.Get("limit"))
	metadata := map[string]any{}
	items = items[min(from, len(items)):]
	if limit > 0 && len(items) > limit {
		items = items[:limit]
		metadata["continue"] = strconv.Itoa(from + limit)
	}
	return map[string]any{"apiVersion": of.APIVersion, "kind": of.Kind + "List", "metadata": metadata,
		"items": items}, nil
}

// fieldsByPath gives access to an object's fields by path: "spec.nodeName".
type fieldsByPath unstructured.Unstructured

func (v fieldsByPath) Get(path string) string {
	s, _, _ := unstructured.NestedString(v.Object, strings.Split(path, ".")...)
	return s
}

func (v fieldsByPath) Has(path string) bool { return v.Get(path) != "" }

// patch merges the request's body into the stored object, which is nil if it does not exist yet. It treats every type
// of patch as a JSON merge patch, and also tracks field ownership for server-side apply.
func (a *API) patch(r *http.Request, ref kube.Ref, stored map[string]any) (map[string]any, *Failure) {
	body, err := io.ReadAll(r.Body)
	if err == nil {
		body, err = yaml.YAMLToJSON(body)
	}
	patch := &unstructured.Unstructured{}
	if err == nil {
		err = json.Unmarshal(body, &patch.Object)
	}
	if err != nil {
		return nil, &Failure{Code: http.StatusBadRequest, Reason: metav1.StatusReasonBadRequest, Message: err.Error()}
	}

	current := unstructured.Unstructured{Object: stored}
	if v := patch.GetResourceVersion(); v != "" && v != current.GetResourceVersion() {
		return nil, &Failure{Code: http.StatusConflict, Reason: metav1.StatusReasonConflict,
			Message: "the object has been modified"}
	}

	var result map[string]any
	if stored != nil {
		result = current.DeepCopy().Object
	} else {
		result = map[string]any{"metadata": map[string]any{"uid": fmt.Sprint("uid-", a.version)}}
	}
	if r.Header.Get("Content-Type") == applyPatch {
		setOwner(result, patch.Object, r.URL.Query().Get("fieldManager"))
	}

	merge(result, patch.Object)
	if r.URL.Query().Get("dryRun") == "" {
		a.store(ref, result)
	}
	return result, nil
}

// applyPatch is the content type of server-side apply.
const applyPatch = "application/apply-patch+yaml"

// setOwner records the manager as the owner of the applied fields. It removes the fields that the manager owned but no
// longer applies, even if another manager also owns them.
func setOwner(object, applied map[string]any, manager string) {
	ownable := (&unstructured.Unstructured{Object: applied}).DeepCopy().Object
	// These fields have no owner.
	for _, path := range [][]string{{"apiVersion"}, {"kind"}, {"metadata", "name"}, {"metadata", "namespace"},
		{"metadata", "uid"}, {"metadata", "resourceVersion"}} {
		unstructured.RemoveNestedField(ownable, path...)
	}

	if m, _ := ownable["metadata"].(map[string]any); len(m) == 0 {
		delete(ownable, "metadata")
	}

	fields := fieldsOf(ownable)
	entries, _, _ := unstructured.NestedSlice(object, "metadata", "managedFields")
	kept := []any{}
	for _, e := range entries {
		e, _ := e.(map[string]any)
		if e["manager"] != manager || e["operation"] != "Apply" {
			kept = append(kept, e)
			continue
		}
		previousFields, _ := e["fieldsV1"].(map[string]any)
		removeUnowned(object, previousFields, fields)
	}

	if len(fields) > 0 {
		kept = append(kept, map[string]any{
			"manager": manager, "operation": "Apply", "apiVersion": applied["apiVersion"], "fieldsType": "FieldsV1",
			"fieldsV1": fields,
		})
	}
	merge(object, map[string]any{"metadata": map[string]any{"managedFields": kept}})
}

// fieldsOf returns an object's fields in the format of managedFields. A list counts as one field.
func fieldsOf(o map[string]any) map[string]any {
	fields := map[string]any{}
	for name, value := range o {
		below, _ := value.(map[string]any)
		fields["f:"+name] = fieldsOf(below)
	}
	return fields
}

// removeUnowned removes the fields that were owned before and are no longer owned.
func removeUnowned(object, ownedBefore, ownedNow map[string]any) {
	for key, v := range ownedBefore {
		name := strings.TrimPrefix(key, "f:")
		childrenNow, keep := ownedNow[key].(map[string]any)
		childrenBefore, _ := v.(map[string]any)
		if m, ok := object[name].(map[string]any); ok && len(childrenBefore) > 0 {
			removeUnowned(m, childrenBefore, childrenNow)
			keep = keep || len(m) > 0
		}
		if !keep {
			delete(object, name)
		}
	}
}

// merge applies a JSON merge patch (RFC 7386).
func merge(into, from map[string]any) {
	for key, v := range from {
		nested, isObject := v.(map[string]any)
		switch {
		case v == nil:
			delete(into, key)
		case isObject:
			target, _ := into[key].(map[string]any)
			if target == nil {
				target = map[string]any{}
			}
			merge(target, nested)
			into[key] = target
		default:
			into[key] = v
		}
	}
}

// parsePath parses a request path: /api/v1/… or /apis/GROUP/VERSION/…, then [namespaces/NAMESPACE/]PLURAL[/NAME].
func (a *API) parsePath(path string) (kube.Ref, bool) {
	segments := strings.Split(strings.Trim(path, "/"), "/")
	var version string
	switch {
	case len(segments) > 2 && segments[0] == "api":
		version = segments[1]
		segments = segments[2:]
	case len(segments) > 3 && segments[0] == "apis":
		version = segments[1] + "/" + segments[2]
		segments = segments[3:]
	}

	namespace := ""
	if len(segments) > 2 && segments[0] == "namespaces" {
		namespace = segments[1]
		segments = segments[2:]
	}

	for _, k := range a.kinds() {
		if k.APIVersion == version && k.Plural == segments[0] {
			r := kube.Ref{APIVersion: version, Kind: k.Kind, Namespace: namespace}
			if len(segments) > 1 {
				r.Name = segments[1]
			}
			return r, true
		}
	}
	return kube.Ref{}, false
}
