// Command upstream is Kubernetes' e2e.test with only the SIG Network cases. TestUpstreamNetwork runs it on a control
// plane node. It does not depend on Kubewright.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/test/e2e/framework"
	_ "k8s.io/kubernetes/test/e2e/framework/debug/init" // dumps events and Pods when a case fails
	_ "k8s.io/kubernetes/test/e2e/network"
	_ "k8s.io/kubernetes/test/e2e/network/netpol"
	netutils "k8s.io/utils/net"
)

func main() {
	ginkgo.BeforeSuite(findIPFamily)
	framework.RegisterCommonFlags(flag.CommandLine)
	framework.RegisterClusterFlags(flag.CommandLine)
	flag.Parse()
	framework.AfterReadingAllFlags(&framework.TestContext)
	gomega.RegisterFailHandler(framework.Fail)
	suite, reporter := framework.CreateGinkgoConfig()
	if !ginkgo.RunSpecs(noTest{}, "upstream", suite, reporter) {
		os.Exit(1)
	}
}

// findIPFamily is the only part of upstream's suite setup that the cases need. The upstream setup package would import
// many other cases.
func findIPFamily(ctx context.Context) {
	client, err := framework.LoadClientset()
	framework.ExpectNoError(err)
	service, err := client.CoreV1().Services(metav1.NamespaceDefault).Get(ctx, "kubernetes", metav1.GetOptions{})
	framework.ExpectNoError(err)
	framework.TestContext.IPFamily = "ipv4"
	if netutils.IsIPv6String(service.Spec.ClusterIP) {
		framework.TestContext.IPFamily = "ipv6"
	}
}

// noTest is a stand-in for the testing.T that Ginkgo requires.
type noTest struct{}

func (noTest) Fail() {}
