package kubeapi_test

import (
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func userObject(t *testing.T, kind, fields string) *unstructured.Unstructured {
	t.Helper()
	text := fmt.Sprintf("{apiVersion: v1, kind: %s, metadata: {name: a}, %s}", kind, fields)
	u, err := kubeapi.UserObject(object(t, kubeapi.API{}, text).Object)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func TestSafeMessage(t *testing.T) {
	secret := userObject(t, "Secret", "stringData: {a: hunter2}")
	pod := userObject(t, "Pod", `spec: {containers: [{name: c, env: [{name: DB_PASSWORD, value: 'hunter"2'}]}]}`)
	for _, c := range []struct {
		object        *unstructured.Unstructured
		code          int32
		message, want string
	}{
		{secret, 422, "data[a]: hunter2 or aHVudGVyMg==", "data[a]: (not shown) or (not shown)"},
		{secret, 403, `admission webhook "w" denied the request: [104 117]`,
			"it is rejected by webhook w; the response"},
		{secret, 400, "cannot parse [104 117]", "the API server rejected it; the response"},
		{secret, 500, "failed to create typed patch object: .type: expected string, got 104",
			"failed to create typed patch object: .type: expected string"},
		{pod, 422, "Value:\"hunter\\\"2\"\n\x1b[2J", `Value:"(not shown)" [2J`},
	} {
		err := &apierrors.StatusError{ErrStatus: metav1.Status{Code: c.code, Message: c.message}}
		if got := kubeapi.SafeMessage(err, c.object); !strings.HasPrefix(got, c.want) || strings.Contains(got, "104") {
			t.Errorf("%q became %q", c.message, got)
		}
	}
}

func TestFieldChangesAreBounded(t *testing.T) {
	long := strings.Repeat(`\e[2J\n`, 1000)
	changes := kubeapi.FieldChanges(userObject(t, "ConfigMap", `data: {a: "`+long+`", b: "\e[2J"}`),
		userObject(t, "ConfigMap", "data: {a: one, b: two}"))
	if len(changes) != 2 || len(changes[0].Lines) != 201 ||
		strings.Contains(fmt.Sprint(changes, changes[0].Lines), "\x1b") {
		t.Errorf("changes = %q", changes)
	}
}
