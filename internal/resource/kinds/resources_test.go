package kinds

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestTraitsAgreeWithTheTypes(t *testing.T) {
	for kind, k := range resourceKinds {
		typ := reflect.TypeOf(k.sample)
		traits := TraitsOf(resource.ID{Kind: kind})
		undoer := typ.Implements(reflect.TypeFor[resource.Undoer]())
		if undoer == (traits.UndoOrder == resource.UndoNever) {
			t.Errorf("%v implements Undoer: %t, which contradicts its undo order", typ, undoer)
		}
		api, _ := typ.FieldByName("API")
		if api.Anonymous && api.Type == reflect.TypeFor[kubeapi.API]() && traits.Scope != resource.ScopeCluster {
			t.Errorf("%v embeds kubeapi.API, but does not belong to the cluster", typ)
		}
	}
}

func TestRegistrationNeedsEveryTrait(t *testing.T) {
	for missing, traits := range map[string]resource.Traits{
		"scope":      {Risk: resource.RiskReversible, UndoOrder: resource.UndoNever},
		"risk":       {Scope: resource.ScopeHost, UndoOrder: resource.UndoNever},
		"undo order": {Scope: resource.ScopeHost, Risk: resource.RiskReversible},
	} {
		t.Run(missing, func(t *testing.T) {
			defer func() {
				if recover() == nil {
					t.Error("the kind was registered")
				}
			}()
			register(group{traits, []kind[resource.Resource]{{files.File{}, "file NAME"}}})
		})
	}
}
