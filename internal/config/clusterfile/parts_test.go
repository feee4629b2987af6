package clusterfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestEditsChangeOnlyTheIncludingFile(t *testing.T) {
	const (
		base = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nencryption: {generation: 2}\n" +
			"hosts: [{name: 'c[1-3]', address: '192.0.2.[1-3]', roles: [control-plane]}]\n"
		top    = "\ufeffname: prod\r\ninclude: [base.yaml]\r\n"
		first  = "hosts:\r\n- {name: w1, address: 192.0.2.11, roles: [worker]}\r\n"
		second = "- {name: w2, address: 192.0.2.12, roles: [worker]}\r\n"
	)
	add := func(b []byte) ([]byte, error) {
		return Add("f", b, []v1alpha1.Role{v1alpha1.Worker}, v1alpha1.Host{Name: "w2", Address: "192.0.2.12"})
	}

	remove := func(name string) func([]byte) ([]byte, error) {
		return func(b []byte) ([]byte, error) { return Remove("f", b, name) }
	}
	for i, c := range []struct {
		own           string
		edit          func([]byte) ([]byte, error)
		want, refusal string
	}{
		{own: first, edit: add, want: first + second},
		{own: first, edit: remove("w1"), want: "hosts:\r\n"},
		{edit: func(b []byte) ([]byte, error) { return Set("f", b, "encryption.generation", 3) },
			want: "encryption:\r\n  generation: 3\r\n"},
		{edit: add, refusal: "lists no hosts itself"},
		{own: first, edit: remove("c2"), refusal: `c2 is listed in the included file "base.yaml"`},
	} {
		raw := []byte(top + c.own)
		edited, err := c.edit(v1alpha1.JoinParts([]v1alpha1.Part{{Content: raw},
			{Path: "base.yaml", Content: []byte(base)}}))
		if got := string(OnDisk(raw, edited)); !strings.Contains(fmt.Sprint(err), c.refusal) ||
			(c.refusal == "" && got != top+c.want) {
			t.Errorf("case %d: got %q, %v", i, got, err)
		}
	}
}
