// Command upstream is Kubernetes' e2e.test with the cases of SIG Network alone. TestUpstreamNetwork runs it on a
// control plane. It knows nothing of Kubewright.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubernetes/test/e2e/framework"
	_ "k8s.io/kubernetes/test/e2e/framework/debug/init" // events and Pods of a case that failed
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

// findIPFamily is all that the cases need of upstream's own setup, whose package imports many other cases.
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

// noTest stands for the testing.T that Ginkgo wants.
type noTest struct{}

func (noTest) Fail() {}
