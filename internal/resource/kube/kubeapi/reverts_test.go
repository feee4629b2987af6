package kubeapi_test

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func TestOnlyAValueThatAnotherManagerSetCountsAsReverted(t *testing.T) {
	// object returns a Pod in which the managers own the image, and Kubewright owns the host name.
	object := func(value string, managers ...string) *unstructured.Unstructured {
		entries := `{manager: kubewright, fieldsV1: {"f:spec": {"f:hostname": {}}}}`
		for _, m := range managers {
			entries += `, {manager: ` + m +
				`, fieldsV1: {"f:spec": {"f:containers": {'k:{"name":"a"}': {"f:image": {}}}}}}`
		}

		u := &unstructured.Unstructured{}
		text := fmt.Sprintf(
			"{metadata: {managedFields: [%s]}, spec: {hostname: %s, containers: [{name: a, image: %s}]}}",
			entries, value, value)
		if err := yaml.Unmarshal([]byte(text), &u.Object); err != nil {
			t.Fatal(err)
		}
		return u
	}

	for managers, want := range map[string]string{
		"kubectl-edit": "kubectl-edit", "b a": "a b", "kubewright": "", "kubectl kubewright": "", "kubeadm": "", "": "",
	} {
		got := kubeapi.FieldChanges(object("old", strings.Fields(managers)...), object("new", "kubewright"))
		if len(got) != 2 || strings.Join(got[0].Reverts, " ") != want || got[1].Reverts != nil {
			t.Errorf("an image that %q own: %v", managers, got)
		}
	}
}
