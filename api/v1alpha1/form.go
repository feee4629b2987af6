package v1alpha1

import (
	"regexp"
	"sync"
)

// lazyRegexp returns a regular expression that is compiled on first use. Most Kubewright processes are agents, which
// never read a cluster file, and compiling these patterns at startup took longer than initializing any other package.
func lazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
