// Command testserver is what tests and the demo run in Pods: a web server, clients, and webhooks. It writes its own
// image, so that nothing has to be built or pulled for it.
package main

import (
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
  testserver serve PORT                    answers /hostname and /healthz
  testserver connect HOST:PORT             ends well if somebody listens there
  testserver deny PORT CERTIFICATE KEY     an admission webhook that refuses every request
  testserver admit PORT CERTIFICATE KEY    one that admits every request, with a warning
  testserver old-client                    in a Pod: asks the API with the token and CA of its start
  testserver asker POD                     in a Pod: has the API ask a webhook, metrics-server, and for the log of POD
  testserver registry PORT PASSWORDFILE    a registry with logins that has the image of this program
  testserver proxy PORT TO PASSWORDFILE    an HTTP proxy with a login that leads to the local port TO
  testserver image                         writes an image of this program, for "ctr images import"`

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "serve":
		http.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
		http.HandleFunc("/hostname", hostname)
		log.Print("listening on port ", args[1])
		return http.ListenAndServe(":"+args[1], nil)
	case len(args) == 2 && args[0] == "connect":
		c, err := net.DialTimeout("tcp", args[1], 5*time.Second)
		if err != nil {
			return err
		}
		return c.Close()
	case len(args) == 4 && (args[0] == "deny" || args[0] == "admit"):
		http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { judge(w, r, args[0] == "admit") })
		return http.ListenAndServeTLS(":"+args[1], args[2], args[3], nil)
	case len(args) == 3 && args[0] == "registry", len(args) == 4 && args[0] == "proxy":
		password, err := os.ReadFile(args[len(args)-1])
		if err != nil {
			return err
		}
		if args[0] == "proxy" {
			return serveProxy(args[1], args[2], string(password))
		}
		return serveRegistry(args[1], string(password))
	case len(args) == 1 && args[0] == "old-client":
		return oldClient()
	case len(args) == 2 && args[0] == "asker":
		asker(args[1])
		return nil
	case len(args) == 1 && args[0] == "image":
		return writeImage(os.Stdout)
	}
	return errors.New(usage)
}

func hostname(w http.ResponseWriter, _ *http.Request) {
	name, err := os.Hostname()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = fmt.Fprint(w, name) // a client that left needs no answer
}

// judge answers an AdmissionReview (admission.k8s.io/v1).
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
