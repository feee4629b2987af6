// Command testserver provides the workloads that tests and the demo run in Pods: a web server, clients and webhooks. It
// can write an image of itself, so no image has to be built or pulled.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"
)

const usage = `usage:
  testserver serve PORT                    serve /hostname and /healthz
  testserver connect HOST:PORT [TIMEOUT]   exit with 0 if a TCP connection succeeds, by default within 5s
  testserver resolve SERVER NAME           print the IPv4 and IPv6 addresses that a DNS server has for a name
  testserver beacon PORT TEXT TO...        send TEXT to each HOST:PORT by UDP, and serve the pauses in what arrives
  testserver deny PORT CERTIFICATE KEY     run an admission webhook that denies every request
  testserver admit PORT CERTIFICATE KEY    run an admission webhook that admits every request with a warning
  testserver old-client                    in a Pod: poll the API with the token and CA read at startup
  testserver asker POD                     in a Pod: make the API call a webhook, metrics-server and POD's kubelet
  testserver registry PORT PASSWORDFILE    serve this binary's image from an authenticated registry
  testserver proxy PORT TO PASSWORDFILE    run an authenticated HTTP proxy to the local port TO
  testserver image                         write an image of this binary, for "ctr images import"`

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

// run runs the subcommand that args select, or returns the usage as an error.
func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "serve":
		http.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
		http.HandleFunc("/hostname", hostname)
		log.Print("listening on port ", args[1])
		return http.ListenAndServe(":"+args[1], nil)
	case len(args) == 2 && args[0] == "connect":
		return connect(args[1], "5s")
	case len(args) == 3 && args[0] == "connect":
		return connect(args[1], args[2])
	case len(args) == 3 && args[0] == "resolve":
		server := args[1]
		name := args[2]
		return resolve(server, name)
	case len(args) >= 4 && args[0] == "beacon":
		port := args[1]
		text := args[2]
		return beacon(port, text, args[3:])
	case len(args) == 4 && (args[0] == "deny" || args[0] == "admit"):
		http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { judge(w, r, args[0] == "admit") })
		certificateFile := args[2]
		keyFile := args[3]
		return http.ListenAndServeTLS(":"+args[1], certificateFile, keyFile, nil)
	case len(args) == 3 && args[0] == "registry", len(args) == 4 && args[0] == "proxy":
		port := args[1]
		passwordFile := args[len(args)-1]
		password, err := os.ReadFile(passwordFile)
		if err != nil {
			return err
		}
		if args[0] == "proxy" {
			targetPort := args[2]
			return serveProxy(port, targetPort, string(password))
		}
		return serveRegistry(port, string(password))
	case len(args) == 1 && args[0] == "old-client":
		return oldClient()
	case len(args) == 2 && args[0] == "asker":
		exerciseAPIServer(args[1])
		return nil
	case len(args) == 1 && args[0] == "image":
		return writeImage(os.Stdout)
	}
	return errors.New(usage)
}

// connect opens and closes a TCP connection.
func connect(address, timeout string) error {
	limit, err := time.ParseDuration(timeout)
	if err != nil {
		return err
	}
	c, err := net.DialTimeout("tcp", address, limit)
	if err != nil {
		return err
	}
	return c.Close()
}

// resolve queries one DNS server for a name, and prints each address on a line.
func resolve(server, name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(server, "53"))
	}}
	addresses, err := resolver.LookupHost(ctx, name)
	for _, a := range addresses {
		fmt.Println(a)
	}
	return err
}

func hostname(w http.ResponseWriter, _ *http.Request) {
	name, err := os.Hostname()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = fmt.Fprint(w, name) // fails only if the client disconnected
}

// judge responds to an AdmissionReview (admission.k8s.io/v1). It admits the request with a warning if allowed is set,
// and denies it otherwise.
func judge(w http.ResponseWriter, r *http.Request, allowed bool) {
	var review struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
		Request    struct {
			UID string `json:"uid"`
		} `json:"request"`
	}
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	response := map[string]any{"uid": review.Request.UID, "allowed": allowed}
	if allowed {
		response["warnings"] = []string{"admitted by the test"}
	} else {
		response["status"] = map[string]any{"message": "refused by the test"}
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{
		"apiVersion": review.APIVersion, "kind": review.Kind, "response": response,
	})
}
