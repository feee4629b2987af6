package upgrade

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"
)

// MaxKubeletSkew is the number of minor versions that a kubelet may be older than an API server
// (https://kubernetes.io/releases/version-skew-policy/).
const MaxKubeletSkew = 3

// Minor returns the minor version of Kubernetes, such as 37 for "v1.37.3", or 0 if the version is invalid.
func Minor(version string) int {
	n := 0
	_, _ = fmt.Sscanf(semver.MajorMinor(version), "v1.%d", &n)
	return n
}

// Tag returns the tag of an image, or "" if it has none.
func Tag(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if i := strings.LastIndex(image, ":"); i > strings.LastIndex(image, "/") {
		return image[i+1:]
	}
	return ""
}

// etcdVersion returns the version of an etcd image, such as "v3.7.4" for registry.k8s.io/etcd:3.7.4-0, or "".
func etcdVersion(image string) string {
	number, _, _ := strings.Cut(strings.TrimPrefix(Tag(image), "v"), "-")
	return semver.Canonical("v" + number)
}
