package backup

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

func TestProbe(t *testing.T) {
	deny := func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusForbidden, "AccessDenied") }
	for name, c := range map[string]struct {
		step  string // the request that fault handles
		fault http.HandlerFunc
		want  string // expected in the error; empty for success
		// refusal is expected in the result, and left is the number of remaining objects.
		refusal string
		left    int
	}{
		"working store": {},
		"no listing":    {step: "LIST", fault: deny, want: "(listing objects: AccessDenied: no)"},
		"read-only":     {step: "PUT", fault: deny, want: "(writing a test object: AccessDenied: no)"},
		"write-only":    {step: "GET", fault: deny, want: "(reading the test object: AccessDenied: no)"},
		"locked":        {step: "DELETE", fault: deny, refusal: "AccessDenied: no", left: 1},
		"other content": {step: "GET", fault: func(http.ResponseWriter, *http.Request) {}, want: "different content"},
		"no response": {step: "LIST", fault: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
			want: "no response within 20s"},
		"broken deletes": {step: "DELETE", fault: func(w http.ResponseWriter, _ *http.Request) {
			refuse(w, http.StatusInternalServerError, "InternalError")
		}, want: "deleting the test object prod/.kubewright-check-", left: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				objects := map[string][]byte{}
				s := testStore(inMemory(func(w http.ResponseWriter, r *http.Request) {
					step := r.Method
					key := strings.TrimPrefix(r.URL.Path, "/bucket/")
					if key == "" {
						step = "LIST"
					}

					switch step {
					case c.step:
						c.fault(w, r)
					case "LIST":
						_, _ = io.WriteString(w, emptyListing)
					case "PUT":
						if name, inside := strings.CutPrefix(key, "prod/"); !inside || IsInfo(name) || validName(name) {
							t.Errorf("the test object %s is outside the prefix, or looks like a backup", key)
						}
						objects[key], _ = io.ReadAll(r.Body)
					case "GET":
						_, _ = w.Write(objects[key])
					case "DELETE":
						delete(objects, key)
					}
				}))
				s.Prefix = "prod"
				result, err := s.Probe(t.Context())
				wantError(t, err, c.want)
				if result.Refusal != c.refusal || len(objects) != c.left ||
					(objects[result.Undeleted] != nil) != (c.refusal != "") {
					t.Errorf("got %+v, and %d objects are left", result, len(objects))
				}
			})
		})
	}
}
