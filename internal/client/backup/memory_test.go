package backup

import (
	"testing"
	"testing/fstest"

	"github.com/kubewright/kubewright/internal/base/limited"
)

func TestMemoryLimit(t *testing.T) {
	const refused = 0
	for available, want := range map[limited.Size]limited.Size{
		0: refused, 511 * limited.MiB: refused, 512 * limited.MiB: 384 * limited.MiB,
		limited.GiB: 512 * limited.MiB, 4*limited.GiB + 12345: 3 * limited.GiB,
	} {
		if got, err := memoryLimit(available); got != want || (err != nil) != (want == refused) {
			t.Errorf("memoryLimit(%s) = %s, %v; want %s", available, got, err, want)
		}
	}
}

func TestAvailableMemory(t *testing.T) {
	for name, c := range map[string]struct {
		cgroup map[string]string
		want   limited.Size
	}{
		"a machine":           {nil, 8192},
		"an unlimited cgroup": {map[string]string{"memory.max": "max\n", "memory.stat": "anon 100\n"}, 8192},
		"a generous cgroup":   {map[string]string{"memory.max": "99999\n", "memory.stat": "anon 100\n"}, 8192},
		"a limit in cgroup v2": {map[string]string{"memory.max": "4000\n",
			"memory.stat": "anon_thp 7\nanon 100\n"}, 3900},
		"a limit in cgroup v1": {map[string]string{
			"memory/memory.stat": "rss 1\nhierarchical_memory_limit 4000\ntotal_rss 300\ntotal_rss_huge 7\n"}, 3700},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:  16 kB\nMemAvailable:    8 kB\n")}}
		for file, content := range c.cgroup {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(content)}
		}
		if got, err := availableMemory(root); got != c.want || err != nil {
			t.Errorf("%s: availableMemory() = %s, %v; want %s", name, got, err, c.want)
		}
	}
}
