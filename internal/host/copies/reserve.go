package copies

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"
)

// marginPercent is the share of the disk that copies leave free beyond the eviction threshold. It is small, because the
// kubelet lets unused images fill a healthy node's disk almost up to that threshold.
const marginPercent = 1

// evictionThreshold returns the number of free bytes below which the kubelet evicts Pods, for a disk of the given size.
// kubeletConfig is the content of the kubelet's configuration file.
func evictionThreshold(kubeletConfig []byte, size int64) (int64, error) {
	var config struct{ EvictionHard, EvictionSoft map[string]string }
	if err := yaml.Unmarshal(kubeletConfig, &config); err != nil {
		return 0, err
	}
	hard := map[string]string{"nodefs.available": "10%", "imagefs.available": "15%"} // the kubelet's defaults
	maps.Copy(hard, config.EvictionHard)

	var highest int64
	for _, thresholds := range []map[string]string{hard, config.EvictionSoft} {
		for signal, value := range thresholds {
			if !strings.HasSuffix(signal, "fs.available") {
				continue
			}
			bytes, err := thresholdBytes(value, size)
			if err != nil {
				return 0, fmt.Errorf("the threshold of %s: %w", signal, err)
			}
			if bytes < size { // "100%" turns a threshold off, and a larger one is meant for another disk
				highest = max(highest, bytes)
			}
		}
	}
	return highest, nil
}

// thresholdBytes converts an eviction threshold, such as "15%" or "10Gi", to bytes.
func thresholdBytes(value string, size int64) (int64, error) {
	number, isShare := strings.CutSuffix(value, "%")
	if !isShare {
		quantity, err := resource.ParseQuantity(value)
		return quantity.Value(), err
	}
	percent, err := strconv.ParseFloat(number, 64)
	return int64(float64(size) * percent / 100), err
}
