package e2e

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// movingService is a Service with two replicas on different nodes, one of which may be the control plane.
const movingService = `apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME, namespace: default}
spec:
  replicas: 2
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec:
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: NAME}}}
      containers:
      - name: server
        image: "` + testImage + `"
        imagePullPolicy: Never
        args: [serve, "8080"]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
        lifecycle: LIFECYCLE
---
apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: default}
spec:
  type: NodePort
  selector: {app: NAME}
  ports: [{port: 80, targetPort: 8080, nodePort: NODEPORT}]
`

// TestDrainDropsRequests compares two Services during drains. They differ only in the preStop delay of their Pods. One
// replica of each stays on m1, where the requests enter, and the other moves between the workers.
func TestDrainDropsRequests(t *testing.T) {
	_, o := newHosts(t, "requests", 3)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1", "m2 m3"))
	o.must(t, "apply", "--yes")
	o.testserver(t, "m1", "m2", "m3")

	o.kube(t, "cordon m3")
	abruptURL := o.deployMovingService(t, "abrupt", "30081", "{}")
	delayedURL := o.deployMovingService(t, "delayed", "30082", "{preStop: {sleep: {seconds: 5}}}")
	o.kube(t, "uncordon m3")

	// A node needs less than a second to learn that a Pod is gone, so only frequent requests notice.
	const interval = 25 * time.Millisecond
	abrupt := queriesURL(t, interval, func() string { return abruptURL })
	delayed := queriesURL(t, interval, func() string { return delayedURL })
	for _, node := range []string{"m2", "m3", "m2", "m3"} {
		shown := o.must(t, "node", "drain", node, "--yes", "--timeout", "2m")
		const note = "Services without a preStop delay: default/abrupt → may drop requests"
		if !strings.Contains(shown, note) {
			t.Errorf("the plan for %s lacks %q:\n%s", node, note, shown)
		}
		o.kube(t, "rollout status deployment/abrupt --timeout=2m")
		o.kube(t, "rollout status deployment/delayed --timeout=2m")
		o.kube(t, "uncordon "+node)
	}
	abrupt.stop()
	delayed.stop()

	// Failures without a delay are a race, so they are only logged.
	testlog.Printf(t, "without preStop: %s", abrupt.end())
	testlog.Printf(t, "with preStop: %s", delayed.end())
	if done, failed := delayed.counts(); done == 0 || failed > 0 {
		t.Errorf("with a preStop delay, %d of %d requests failed; want some requests, and no failure", failed,
			done+failed)
	}
}

// deployMovingService deploys movingService, and returns its URL on m1 once that responds reliably.
func (o operator) deployMovingService(t *testing.T, name, nodePort, lifecycle string) (url string) {
	t.Helper()
	manifest := strings.NewReplacer("NAME", name, "NODEPORT", nodePort, "LIFECYCLE", lifecycle).Replace(movingService)
	o.on(t, "m1", "cat <<'EOF' | "+kubectl+"apply -f -\n"+manifest+"EOF")
	o.kube(t, "rollout status deployment/"+name+" --timeout=2m")

	url = "http://" + net.JoinHostPort(o.address(t, "m1"), nodePort) + "/hostname"
	wait(t, "the Service "+name+" to respond", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		for range 20 {
			if err := getOnNewConnection(ctx, url); err != nil {
				return err
			}
		}
		return nil
	})
	return url
}
