package objectset

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// The tests of internal/component/manifests cover the resources of this package together.

func FuzzRecord(f *testing.F) {
	f.Add(`{"version":1,"applied":true,"finishedJobs":["1"],"objects":[["v1","Secret","a","b"]]}`)
	f.Add(`{"version":1,"objects":[["v1","Secret","a",".."]]}`)
	f.Add(`{"version":1,"objects":[["v1","Secret","a","b","uid"],null]}`)
	f.Fuzz(func(t *testing.T, text string) {
		r, err := manifestOwner("e").decodeRecord(text)
		if err != nil {
			return
		}
		if again, err := manifestOwner("e").decodeRecord(r.encode()); err != nil || again.encode() != r.encode() {
			t.Errorf("%s was decoded as %+v, %v", r.encode(), again, err)
		}
	})
}

func TestRecordTooLarge(t *testing.T) {
	_, env, api := kubeapitest.Start(t)
	e := Entry{API: api, Name: "e"}
	for i := range 4000 {
		name := fmt.Sprint(strings.Repeat("x", 240), i)
		r := kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "a", Name: name}
		e.Objects = append(e.Objects, Object{Ref: r})
	}
	if o, err := e.Observe(t.Context(), env); !strings.Contains(o.Blocked, "split it") {
		t.Errorf("blocked = %q, %v", o.Blocked, err)
	}
}
