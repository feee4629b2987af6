package kubelet

import (
	"testing"

	"sigs.k8s.io/yaml"
)

func TestGracefulShutdown(t *testing.T) {
	for _, c := range []struct {
		config   string
		defaults bool
		seconds  int64
		files    int
	}{
		{"null", true, 30, 1},
		{"{featureGates: {AllBeta: false, GracefulNodeShutdown: true}}", true, 30, 1},
		{"{featureGates: {AllBeta: false}}", false, 0, 0},
		{"{featureGates: {GracefulNodeShutdown: false}}", false, 0, 0},
		{"{shutdownGracePeriod: 0s}", false, 0, 0},
		{"{shutdownGracePeriod: 8s}", false, 8, 1},
		{"{shutdownGracePeriod: 2m, shutdownGracePeriodCriticalPods: 20s}", false, 120, 2},
		{"{shutdownGracePeriodByPodPriority: [{shutdownGracePeriodSeconds: 60}, {shutdownGracePeriodSeconds: 5}]}",
			false, 65, 2},
	} {
		var config map[string]any
		if err := yaml.Unmarshal([]byte(c.config), &config); err != nil {
			t.Fatal(err)
		}
		defaults := shutdownDefaults(config) != nil
		seconds := shutdownSeconds(config)
		files := len(inhibitDelayFiles(config))
		if defaults != c.defaults || seconds != c.seconds || files != c.files {
			t.Errorf("%s: defaults %t, %d seconds, %d files", c.config, defaults, seconds, files)
		}
	}
}
