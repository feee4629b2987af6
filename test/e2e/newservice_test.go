package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// newService creates a Service and connects to it from a machine, which shows that kube-proxy there still receives
// updates from the API. The Service's backend is the kubelet of a control plane node.
func (o operator) newService(t *testing.T, plane, from string) {
	t.Helper()
	name := "since-" + strconv.FormatInt(time.Now().UnixNano(), 36)
	o.on(t, plane, fmt.Sprintf(`cat <<'EOF' | %sapply -f -
apiVersion: v1
kind: Service
metadata: {name: %[2]s, namespace: default}
spec: {ports: [{port: 80, targetPort: 10250}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[2]s, namespace: default, labels: {kubernetes.io/service-name: %[2]s}}
addressType: IPv4
ports: [{port: 10250}]
endpoints: [{addresses: [%[3]s]}]
EOF
`, kubectl, name, o.address(t, plane)))
	address := strings.TrimSpace(o.on(t, plane, kubectl+"get service "+name+" --output jsonpath={.spec.clusterIP}"))
	o.eventuallyOn(t, from, from+" to reach a new Service",
		"timeout 5 bash -c '</dev/tcp/"+address+"/80' && echo reached", "reached")
}
