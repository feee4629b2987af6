package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Obstacles prints all warnings and obstacles of an import. A finding that several hosts share is printed once.
func Obstacles(out io.Writer, findings []plan.Finding) error {
	const maxHosts = 10
	var distinct []plan.Finding
	hosts := map[plan.Finding][]string{}
	for _, f := range findings {
		host := f.Host
		f.Host = "" // findings that differ only in the host share a key
		if hosts[f] == nil {
			distinct = append(distinct, f)
		}
		hosts[f] = append(hosts[f], host)
	}

	var b strings.Builder
	// section writes either the findings that block the import or those that do not.
	section := func(noun string, blocks bool) {
		list := lists.Filter(distinct, func(f plan.Finding) bool { return f.Blocks() == blocks })
		if len(list) == 0 {
			return
		}
		fmt.Fprintf(&b, "%s:\n", words.Count(len(list), noun))
		for _, f := range list {
			f.Host = words.Join(hosts[f], maxHosts)
			const nameWithoutHost = "cluster"
			_ = showFinding(&b, nameWithoutHost, f) // writing to a Builder cannot fail
		}
		b.WriteString("\n")
	}

	const blocking = true
	section("warning", !blocking)
	section("obstacle", blocking)
	_, err := io.WriteString(out, b.String())
	return err
}
