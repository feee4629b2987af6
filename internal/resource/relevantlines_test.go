package resource

import (
	"slices"
	"strings"
	"testing"
)

// TestTelling uses real output, shortened to its end where it was long, from Kubernetes v1.37, etcd v3.7.3, CoreDNS
// v1.14.6 and the containerd of the same bundle.
func TestTelling(t *testing.T) {
	const help = `      --tls-cert-file string                           File containing the default x509 Certificate for HTTPS.
Logging flags:

      --log-flush-frequency duration   Maximum number of seconds between log flushes (default 5s)

Global flags:

  -h, --help                     help for kube-scheduler
      --version version[=true]   --version, --version=raw prints version information and quits; --version=vX.Y.Z... sets the reported version

`

	for _, c := range []struct{ name, said, want string }{
		{"kube-apiserver, flag", "Error: unknown flag: --no-such-flag\n", "unknown flag: --no-such-flag"},
		{"kube-apiserver, value",
			`Error: invalid argument "often" for "--event-ttl" flag: time: invalid duration "often"`,
			`invalid argument "often" for "--event-ttl" flag: time: invalid duration "often"`},
		{"kube-apiserver, settings",
			`E1220 10:51:37.749440   11691 run.go:72] "command failed" err="service-cluster-ip-range[0] is not a valid cidr"`, "service-cluster-ip-range[0] is not a valid cidr"},
		{"kube-controller-manager, flag", help + "Error: unknown flag: --no-such-flag\n",
			"unknown flag: --no-such-flag"},
		{"kube-controller-manager, value",
			`E1220 10:51:37.798320   11689 run.go:72] "command failed" err="\"nosuch\" is not in the list of known controllers"`, `"nosuch" is not in the list of known controllers`},
		{"kube-controller-manager, lost Lease",
			`E0102 06:43:26.908259       1 leaderelection.go:473] "Error retrieving lease lock" err="client rate limiter Wait returned an error: rate: Wait(n=1) would exceed context deadline" lock="kube-system/kube-controller-manager"
E0102 06:43:26.908504       1 controllermanager.go:413] "leaderelection lost/stopped"
`, "leaderelection lost/stopped"},
		{"kube-scheduler, lost Lease",
			`E0102 06:42:46.923533       1 reflector.go:227] "Failed to watch" err="poddisruptionbudgets.policy is forbidden: User \"system:kube-scheduler\" cannot watch resource \"poddisruptionbudgets\" in API group \"policy\" at the cluster scope" logger="UnhandledError"
E0102 06:42:46.928380       1 server.go:337] "Leaderelection lost"
`, "Leaderelection lost"},
		{"kube-scheduler, flag", help + "Error: unknown flag: --no-such-flag\n", "unknown flag: --no-such-flag"},
		{"kube-scheduler, truncated output", help, "Global flags: | -h, --help                     help for kube-scheduler | " +
			"--version version[=true]   --version, --version=raw prints version information and quits; " +
			"--version=vX.Y.Z... sets the reported version"},
		{"kube-scheduler, settings", `I1220 10:51:19.651581   11164 serving.go:411] Generated self-signed cert in-memory
W1220 10:51:19.651775   11164 client_config.go:683] Neither --kubeconfig nor --master was specified.  Using the inClusterConfig.  This might not work.
W1220 10:51:19.651792   11164 client_config.go:689] error creating inClusterConfig, falling back to default config: unable to load in-cluster configuration, KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT must be defined
E1220 10:51:19.667677   11164 run.go:72] "command failed" err="invalid configuration: no configuration has been provided, try setting KUBERNETES_MASTER environment variable"
`, "invalid configuration: no configuration has been provided, try setting KUBERNETES_MASTER environment variable"},
		{"kubelet, flag, crash loop", `Started kubelet.service - kubelet: The Kubernetes Node Agent.
E1220 10:51:05.814613   10222 run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: --no-such-flag"
kubelet.service: Main process exited, code=exited, status=1/FAILURE
kubelet.service: Failed with result 'exit-code'.
kubelet.service: Scheduled restart job, restart counter is at 1.
Started kubelet.service - kubelet: The Kubernetes Node Agent.
E1220 10:51:15.814613   10231 run.go:72] "command failed" err="failed to parse kubelet flag: unknown flag: --no-such-flag"
kubelet.service: Main process exited, code=exited, status=1/FAILURE
`, "failed to parse kubelet flag: unknown flag: --no-such-flag"},
		{"kubelet, settings", `I1220 10:51:17.506889   11158 server.go:257] "Effective KubeletConfiguration" config=<
	topologyManagerPolicy: none
	volumeStatsAggPeriod: 1m0s
 >
E1220 10:51:17.534250   11158 run.go:72] "command failed" err="failed to validate kubelet configuration, error: invalid configuration: maxPods (--max-pods) -3 must not be a negative number"
`,
			"failed to validate kubelet configuration, error: invalid configuration: maxPods (--max-pods) -3 must " +
				"not be a negative number"},
		{"a multi-line error",
			"E1220 10:51:17.534250   11158 run.go:72] \"command failed\" err=<\n\tfailed to do two things:\n\tone\n >\n", "failed to do two things: one"},
		{"kube-proxy, settings",
			`E1220 10:51:21.772347   11422 run.go:72] "command failed" err="failed validate: KubeProxyConfiguration.Mode.ProxyMode: Invalid value: \"wrong\": must be iptables, ipvs, nftables or blank"`,
			`failed validate: KubeProxyConfiguration.Mode.ProxyMode: Invalid value: "wrong": must be iptables, ipvs, nftables or blank`},
		{"etcd, flag",
			"flag provided but not defined: -no-such-flag\nUsage:\n\n  etcd [flags]\n    Start an etcd server.\n\n" +
				"  etcd --version\n    Show the version of etcd.\n", "flag provided but not defined: -no-such-flag"},
		{"etcd, settings",
			`{"level":"warn","ts":"2026-12-20T10:51:40.131409Z","caller":"embed/config.go:956","msg":"Running http and grpc server on single port. This is not recommended for production."}
{"level":"info","ts":"2026-12-20T10:51:40.183884Z","caller":"etcdmain/etcd.go:63","msg":"Running: ","args":["etcd","--heartbeat-interval=1000","--election-timeout=100"]}
{"level":"warn","ts":"2026-12-20T10:51:40.183962Z","caller":"etcdmain/etcd.go:65","msg":"failed to verify flags","error":"--election-timeout[100ms] should be at least as 5 times as --heartbeat-interval[1000ms]"}
`, "failed to verify flags: --election-timeout[100ms] should be at least as 5 times as --heartbeat-interval[1000ms]"},
		{"CoreDNS, Corefile",
			"maxprocs: Leaving GOMAXPROCS=2: CPU quota undefined\n" +
				"Corefile:3 - Error during parsing: Unknown directive 'nosuch'\n",
			"Corefile:3 - Error during parsing: Unknown directive 'nosuch'"},
		{"containerd, settings",
			`time="2026-12-20T10:51:47Z" level=error msg="Failure unmarshaling TOML" column=9 error="toml: expected ']' to close table name" file=c.toml row=2
containerd: failed to unmarshal TOML at row 2 column 9: toml: expected ']' to close table name
`, "Failure unmarshaling TOML: toml: expected ']' to close table name"},
		{"a panic",
			"panic: assignment to entry in nil map\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:7 +0x1d\n",
			"panic: assignment to entry in nil map"},
		{"unknown format", "one\n\ntwo\nthree\nfour\n", "two | three | four"},
		{"a token", "Error: https://me:tiger@example.com does not answer\n",
			"https://me:(not shown)@example.com does not answer"},
		{"much", "Error: " + strings.Repeat("x", 1000), strings.Repeat("x", 300) + "…"},
		{"nothing", "\n", ""},
	} {
		lines := strings.Split(c.said, "\n")
		was := slices.Clone(lines)
		if got := strings.Join(RelevantLines(lines), " | "); got != c.want {
			t.Errorf("%s:\n  %s\nwant:\n  %s", c.name, got, c.want)
		}
		if !slices.Equal(lines, was) {
			t.Errorf("%s: the input was modified", c.name)
		}
	}
}
