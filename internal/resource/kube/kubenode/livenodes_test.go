package kubenode_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestLiveNodes(t *testing.T) {
	lease := func(age time.Duration) string {
		return fmt.Sprintf(`{apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {renewTime: %q},
			metadata: {namespace: kube-node-lease, name: m1}}`, time.Now().Add(-age).UTC().Format(metav1.RFC3339Micro))
	}
	pod := func(node, port string) string {
		return `{apiVersion: v1, kind: Pod, metadata: {namespace: git, name: ssh},
			spec: {nodeName: ` + node + `, containers: [{name: c, ports: [{` + port + `}]}]}}`
	}
	service := func(address string) string {
		return `{apiVersion: v1, kind: Service, metadata: {namespace: git, name: ssh},
			spec: {externalIPs: [` + address + `], ports: [{port: 22}]}}`
	}

	for name, c := range map[string]struct {
		age          time.Duration
		renews       bool
		object, want string
	}{
		"dead for long":            {time.Minute, false, pod("m1", "hostPort: 22"), "dead"},
		"just died":                {kubenode.RenewalWait - time.Second, false, pod("m1", "hostPort: 22"), "dead"},
		"a host port":              {0, true, pod("m1", "hostPort: 22"), "Pod"},
		"a UDP port":               {0, true, pod("m1", "hostPort: 22, protocol: UDP"), "alive"},
		"a Pod elsewhere":          {0, true, pod("m2", "hostPort: 22"), "alive"},
		"a Service on its address": {0, true, service("192.0.2.1"), "Service"},
		"a Service elsewhere":      {0, true, service("192.0.2.2"), "alive"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, env, api := kubeapitest.Start(t)
			a.Put(`{apiVersion: v1, kind: Node, metadata: {name: m1}, status: {addresses: [{address: 192.0.2.1}]}}`)
			a.Put(c.object)
			a.Put(lease(c.age))
			var reads atomic.Int32
			var renewal sync.WaitGroup
			defer renewal.Wait()
			a.SetFailure(func(r *http.Request) *kubetest.Failure {
				if c.renews && strings.HasSuffix(r.URL.Path, "/leases/m1") && reads.Add(1) == 2 {
					renewal.Go(func() { a.Put(lease(0)) })
				}
				return nil
			})

			found, err := kubenode.LiveNodesReport{API: api, SSHPorts: map[string]int{"m1": 22, "new": 22}}.Look(
				t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			got := "dead"
			for _, node := range found {
				got = "alive"
				if node.PortUser != nil {
					got = node.PortUser.Kind
				}
			}
			if got != c.want {
				t.Errorf("Look() = %+v, which means %s; want %s", found, got, c.want)
			}
		})
	}
}
