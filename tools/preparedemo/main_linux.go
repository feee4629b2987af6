// Command preparedemo checks that this computer's kernel can run the demo, and builds the root file system of its
// machines. It compiles in seconds, so the demo runs it before it compiles Kubewright and Kubernetes.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"github.com/kubewright/kubewright/internal/machines"
)

func main() {
	mirror := flag.String("debian-mirror", "", "URL of a Debian mirror")
	flag.Parse()
	if err := prepare(*mirror); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func prepare(mirror string) error {
	// Debian has nft and mkfs.ext4 in /usr/sbin, which "su" leaves out of the PATH.
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil {
		return err
	}
	set, err := machines.Open(machines.Config{Name: "demo",
		Progress: func(_, message string) { fmt.Fprintln(os.Stderr, message) }})
	if err != nil {
		return err
	}
	defer set.Close()
	return set.PrepareForCluster(context.Background(), mirror)
}
