package resource_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestRecord(t *testing.T) {
	type pair struct{ A, B int }
	env := hosttest.New("m", nil).Env(nil)
	record := resource.Record[pair]{Path: resource.Dir + "/a.json", IfRemoved: "all stays"}
	if got, err := record.Read(env); err != nil || got != (pair{}) {
		t.Errorf("an absent record is %v, %v", got, err)
	}
	if err := record.Write(env, pair{1, 2}); err != nil {
		t.Fatal(err)
	}

	if got, err := resource.ReadFile(env, record.Path); err != nil || string(got) != `{"A":1,"B":2}` {
		t.Errorf("stored content = %q, %v", got, err)
	}
	if got, err := record.Read(env); err != nil || got != (pair{1, 2}) {
		t.Errorf("Read = %v, %v", got, err)
	}

	cache := resource.Record[pair]{Path: record.Path}
	for _, damaged := range []string{"", `{"A":1`, `{"A":1,"B":"two"}`} {
		if err := env.Files.Write(record.Path, resource.Attributes{}, strings.NewReader(damaged)); err != nil {
			t.Fatal(err)
		}
		if _, err := record.Read(env); err == nil || !strings.HasSuffix(err.Error(), "you can remove the file, but then all stays") {
			t.Errorf("the record %q: %v", damaged, err)
		}
		if got, err := cache.Read(env); err != nil || got != (pair{}) {
			t.Errorf("the cache %q is %v, %v", damaged, got, err)
		}
	}
}
