// Command scanpins fails if a component that distro pins has a known vulnerability with a fix. It reads the pinned
// module files, and so compiles nothing.
//
// Usage, in the root of the repository:
//
//	scanpins [-db DATABASE] [-ignore ID,...]
//
// In the default bundle, every advisory with a fix counts: for a component's own code, its dependencies or Go's
// library. In optional components and other releases, an advisory counts if a patch of the pinned minor version fixes
// the component's own code.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/scan"
)

func main() {
	database := flag.String("db", scan.DefaultDatabase, "URL, zip file or directory of the vulnerability database")
	ignored := flag.String("ignore", "", "Go, CVE or GHSA `IDs` of advisories to skip, separated by commas")
	flag.Parse()
	if err := run(context.Background(), "distro", *database, strings.Split(*ignored, ",")); err != nil {
		fmt.Fprintln(os.Stderr, "scanpins:", err)
		os.Exit(1)
	}
}

// run scans the directory distro. Its error lists the vulnerabilities that have a fix.
func run(ctx context.Context, distro, database string, ignored []string) error {
	db, err := scan.Load(ctx, database)
	if err != nil {
		return err
	}
	db.Ignore(ignored)

	problems, err := scanPins(distro, db)
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return fmt.Errorf("pinned components have vulnerabilities with a fix:\n  %s\n"+
			"Raise these versions, as docs/development/bundle-sources.md describes", strings.Join(problems, "\n  "))
	}
	fmt.Printf("No pinned component has a vulnerability with a fix, among %d advisories in %s.\n", db.Advisories,
		db.Source)
	return nil
}
