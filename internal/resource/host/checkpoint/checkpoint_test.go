package checkpoint

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	cpuNone   = `{"policyName":"none","defaultCpuSet":"","checksum":1353318690}`
	cpuShared = `{"policyName":"static","defaultCpuSet":"0-7","checksum":1}`
	cpuTaken  = `{"policyName":"static","defaultCpuSet":"0-1,4-7","entries":{"a":{"x":"2"},"b":{"y":"3"}},"data":"{}"}`
	memNone   = `{"policyName":"None","machineState":{},"checksum":4236770233}`
	memStatic = `{"policyName":"Static","machineState":{"0":{}},"entries":{"a":{"x":[{"numaAffinity":[0]}]}}}`

	static = "cpuManagerPolicy: static\n"
	strict = static + "cpuManagerPolicyOptions: {strict-cpu-reservation: 'true'}\n"
	oneCPU = "kubeReserved: {cpu: 500m}\n"
	numa   = "memoryManagerPolicy: Static\nreservedMemory: [{numaNode: 0, limits: {memory: 1Gi}}]\n"

	resized = `E1225 10:00:00.000000 1 kubelet.go:1] "Failed to start ContainerManager" err="start cpu manager ` +
		`error: current set of available CPUs \"0-15\" doesn't match with CPUs in state \"0-7\""`
)

// machine returns a host with a running kubelet, its configuration and its checkpoints.
func machine(t *testing.T, config, cpu, memory string) (*hosttest.Machine, *resource.Env) {
	t.Helper()
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.DeclareUnit(systemd.KubeletUnit, true, true)
	for path, content := range map[string]string{Config: config + "\n", CPU: cpu, Memory: memory} {
		if content != "" {
			resourcetest.WriteFile(t, env, path, content)
		}
	}
	return m, env
}

func valid(t *testing.T, env *resource.Env, config string) Valid {
	t.Helper()
	var fields map[string]any
	if err := yaml.Unmarshal([]byte(config), &fields); err != nil {
		t.Fatal(err)
	}
	env.Blob = func(context.Context, string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(config)), nil
	}
	return Valid{Config: files.File{Path: Config, Digest: resource.DigestOf([]byte(config))},
		Wanted: ManagersOf(fields)}
}

func TestStale(t *testing.T) {
	crashing := func(log ...string) func(*hosttest.Machine) {
		return func(m *hosttest.Machine) { m.SetUnit(systemd.KubeletUnit, "activating", log...) }
	}
	const refuses = "the kubelet does not start: current set of available CPUs 0-15 doesn't match with CPUs in state 0-7"
	for _, c := range []struct {
		name, has, cpu, memory, wants string
		kubelet                       func(*hosttest.Machine)
		staleCPU, staleMemory         string
	}{
		{name: "defaults spelled out", cpu: cpuNone, memory: memNone,
			wants: "cpuManagerPolicy: none\nmemoryManagerPolicy: None"},
		{name: "no checkpoints", wants: static + numa},
		{name: "reservations without a static policy", cpu: cpuNone, memory: memNone,
			wants: "reservedSystemCPUs: '0'\nreservedMemory: [{numaNode: 0, limits: {memory: 1Gi}}]"},
		{name: "to static", cpu: cpuNone, memory: memNone, wants: static + oneCPU,
			staleCPU: "cpuManagerPolicy changes from none to static"},
		{name: "from static to none", has: static + oneCPU, cpu: cpuTaken, memory: memNone,
			staleCPU: "cpuManagerPolicy changes from static to none"},
		{name: "a flag overrides the file", cpu: cpuTaken, memory: memStatic},
		{name: "an option that is not in the checkpoint", has: static + oneCPU, cpu: cpuTaken,
			wants: static + oneCPU + "cpuManagerPolicyOptions: {full-pcpus-only: 'true'}"},
		{name: "strict", has: static + oneCPU, cpu: cpuShared, wants: strict + oneCPU,
			staleCPU: "strict-cpu-reservation changes to true"},
		{name: "same CPU count after rounding up", has: strict + oneCPU, cpu: cpuTaken,
			wants: strict + oneCPU + "systemReserved: {cpu: 500m}"},
		{name: "more CPUs, strict", has: strict + oneCPU, cpu: cpuShared,
			wants:    strict + oneCPU + "systemReserved: {cpu: 501m}",
			staleCPU: "the reservation changes from cpu=1 to cpu=2 under strict-cpu-reservation"},
		{name: "more CPUs, none exclusive", has: static + oneCPU, cpu: cpuShared,
			wants: static + "kubeReserved: {cpu: '3'}"},
		{name: "more CPUs, some exclusive", has: static + oneCPU, cpu: cpuTaken,
			wants:    static + "kubeReserved: {cpu: '3'}",
			staleCPU: "the reservation changes from cpu=1 to cpu=3, and containers use CPU 2-3 exclusively"},
		{name: "a set of shared CPUs", has: static + oneCPU, cpu: cpuTaken, wants: static + "reservedSystemCPUs: 0,1"},
		{name: "a set with an exclusive CPU", has: static + "reservedSystemCPUs: '0'", cpu: cpuTaken,
			wants:    static + "reservedSystemCPUs: 0-2",
			staleCPU: "the reservation changes from CPU set 0 to CPU set 0-2, and containers use CPU 2 exclusively"},
		{name: "the same set", has: strict + "reservedSystemCPUs: 1,0", cpu: cpuTaken,
			wants: strict + oneCPU + "reservedSystemCPUs: 0-1"},
		{name: "memory policy", cpu: cpuNone, memory: memNone, wants: numa,
			staleMemory: "memoryManagerPolicy changes from None to Static"},
		{name: "the same memory", has: numa, memory: memStatic, wants: strings.Replace(numa, "1Gi", "1024Mi", 1)},
		{name: "more memory", has: numa, memory: memStatic, wants: strings.Replace(numa, "1Gi", "2Gi", 1),
			staleMemory: "reservedMemory changes from 0:memory=1Gi to 0:memory=2Gi"},
		{name: "crash loop after the change", has: static, cpu: cpuNone, memory: memNone, wants: static,
			kubelet: crashing(), staleCPU: "cpuManagerPolicy changes from none to static"},
		{name: "crash loop, briefly running", has: static, cpu: cpuNone, wants: static,
			kubelet:  func(m *hosttest.Machine) { m.SetCrashes(systemd.KubeletUnit, 3, 0) },
			staleCPU: "cpuManagerPolicy changes from none to static"},
		{name: "crash loop, and the change is undone", has: static, cpu: cpuNone, memory: memNone, kubelet: crashing()},
		{name: "crash loop for another reason", has: static, cpu: cpuTaken, wants: static, kubelet: crashing("no")},
		{name: "a damaged file", cpu: "{", kubelet: crashing(),
			staleCPU: "cpuManagerPolicy changes from unreadable to none"},
		{name: "a resized machine", has: static + numa, cpu: cpuTaken, memory: memStatic, wants: static + numa,
			kubelet: crashing(resized, "exited"), staleCPU: refuses, staleMemory: refuses},
		{name: "running again after a refusal", has: static, cpu: cpuTaken, wants: static,
			kubelet: func(m *hosttest.Machine) { m.SetUnit(systemd.KubeletUnit, "active", resized) }},
	} {
		m, env := machine(t, c.has, c.cpu, c.memory)
		if c.kubelet != nil {
			c.kubelet(m)
		}
		o, err := valid(t, env, c.wants).Observe(t.Context(), env)
		if err != nil || o.Value(CPU) != c.staleCPU || o.Value(Memory) != c.staleMemory {
			t.Errorf("%s: stale checkpoints = %q, %v", c.name, o.Values, err)
		}
	}
}

// After a failure at any point, the kubelet is running, and never with the new configuration and the old checkpoint.
func TestValid(t *testing.T) {
	for failAt := 1; ; failAt++ {
		m, env := machine(t, "", cpuNone, memNone)
		v := valid(t, env, static)
		var done []string
		m.Before = func(op string) error {
			verb, _, _ := strings.Cut(op, " ")
			done = append(done, verb)
			if len(done) == failAt && verb != "start" {
				return errors.New("interrupted")
			}
			return nil
		}

		failed := resource.Ensure(t.Context(), env, v)
		m.Before = nil
		is, err := Read(t.Context(), env)
		if err != nil || is.Down || is.Memory.Policy == "" || (is.CPU.Policy != "" && is.Configured == v.Wanted) {
			t.Errorf("state after %q: %+v, %v", done, is, err)
		}
		if failed == nil {
			if got := strings.Join(done, " "); got != "stop remove write start" || is.Configured != v.Wanted {
				t.Errorf("operations %q, resulting state %+v", got, is)
			}
			return
		}
	}
}

// If the kubelet is stopped, later resources write the configuration, start the kubelet and record the previous state.
func TestValidWithoutAKubelet(t *testing.T) {
	m, env := machine(t, static, cpuTaken, "")
	m.SetUnit(systemd.KubeletUnit, "inactive")
	resourcetest.Settled(t, valid(t, env, ""), env)
	if is, err := Read(t.Context(), env); err != nil || !is.Down || is.CPU.Policy != "" ||
		is.Configured.CPUPolicy != StaticCPUs {
		t.Errorf("Read() = %+v, %v; want a kubelet that is down, no checkpointed CPU policy, and %q configured",
			is, err, StaticCPUs)
	}
}
