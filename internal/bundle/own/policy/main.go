// Policy enforces NetworkPolicies on one node. kube-router translates the policies into nftables rules. This program
// gives it only the objects that matter on the node, and loads its rules in one transaction. It also blocks new Pods
// until they have their rules.
//
// The rules are in tables of their own, where "accept" cannot override another firewall. They stay when the program
// exits, so that a restart opens nothing.
package policy

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
)

// version is set by the build.
var version = "unknown"

// settings holds the command line.
type settings struct {
	node          string
	serviceRanges []netip.Prefix // one for each IP family of the cluster
	nodePorts     string         // "30000-32767"
	dnsCache      netip.Addr     // invalid without a node-local DNS cache
	health        string
}

func main() {
	var s settings
	flags := flag.NewFlagSet("kubewright-policy", flag.ExitOnError)
	flags.StringVar(&s.node, "node-name", "", "name of this Node")
	flags.Func("service-ranges", "the cluster's Service CIDRs, separated by a comma", s.setServiceRanges)
	flags.StringVar(&s.nodePorts, "node-ports", "30000-32767", "range of NodePorts")
	flags.TextVar(&s.dnsCache, "dns-cache", netip.Addr{}, "address of the node-local DNS cache, if there is one")
	flags.StringVar(&s.health, "health-address", "127.0.0.1:10262", "address and port for /healthz and /readyz")
	printVersion := flags.Bool("version", false, "print the version and exit")
	_ = flags.Parse(os.Args[1:]) // exits on an error
	if *printVersion {
		fmt.Println("kubewright-policy", version)
		return
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	log := slog.New(slog.NewJSONHandler(os.Stderr, nil))
	if err := run(ctx, log, s); err != nil {
		log.Error("cannot enforce NetworkPolicies", "error", err.Error())
		os.Exit(1)
	}
}

func (s *settings) setServiceRanges(list string) error {
	for text := range strings.SplitSeq(list, ",") {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return err
		}
		s.serviceRanges = append(s.serviceRanges, prefix)
	}
	return nil
}

// run enforces policies and serves health checks until ctx ends.
func run(ctx context.Context, log *slog.Logger, s settings) error {
	if s.node == "" || len(s.serviceRanges) == 0 {
		return errors.New("--node-name and --service-ranges are required")
	}
	config, err := rest.InClusterConfig()
	if err != nil {
		return fmt.Errorf("this program must run in a Pod: %w", err)
	}
	nftPath, err := exec.LookPath("nft")
	if err != nil {
		return err
	}

	// While it starts, kube-router logs as an error that it finds no iptables.
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	router, err := newKubeRouter(s)
	if err != nil {
		return err
	}
	klog.SetSlogLogger(slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})))

	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", s.health)
	if err != nil {
		return fmt.Errorf("listening for health checks: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cluster, err := watchAPI(ctx, config, s.node)
	if err != nil {
		return err
	}

	e := newEnforcer(log, s, cluster, router, nft{path: nftPath}, "/")
	server := &http.Server{Handler: healthHandler(e), ReadHeaderTimeout: 5 * time.Second}
	served := make(chan error, 1)
	go func() {
		served <- server.Serve(listener)
		cancel()
	}()

	log.Info("running", "version", version, "node", s.node, "server", config.Host)
	e.run(ctx)
	_ = server.Close() // Serve reports the errors that matter
	if err := <-served; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving health checks: %w", err)
	}
	return nil
}

// healthHandler serves /healthz, which fails if the enforcer hangs, and /readyz, which fails while its rules may be
// outdated.
func healthHandler(e *enforcer) http.Handler {
	mux := http.NewServeMux()
	for path, check := range map[string]func() error{"/healthz": e.alive, "/readyz": e.ready} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			if err := check(); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			_, _ = io.WriteString(w, "ok\n")
		})
	}
	return mux
}
