// Command mesh imitates the CNI installer of Istio and, when a runtime calls it, its chained plugin.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// stateDir holds a file for each Pod that the plugin ran for, and the log of the installer's edits.
const stateDir = "/var/lib/mesh"

func main() {
	switch os.Getenv("CNI_COMMAND") {
	case "":
		for range time.Tick(200 * time.Millisecond) {
			if err := joinChain(); err != nil {
				log.Print(err)
			}
		}
	case "VERSION":
		fmt.Println(`{"cniVersion": "1.1.0", "supportedVersions": ["0.3.1", "0.4.0", "1.0.0", "1.1.0"]}`)
	case "ADD":
		if err := addPod(); err != nil {
			log.Fatal(err)
		}
	}
}

// addPod leaves a file with the Pod's name, and passes on the result of the previous plugin.
func addPod() error {
	var config struct{ PrevResult json.RawMessage }
	if err := json.NewDecoder(os.Stdin).Decode(&config); err != nil {
		return err
	}
	if pod := regexp.MustCompile(`K8S_POD_NAME=([^;]+)`).FindStringSubmatch(os.Getenv("CNI_ARGS")); pod != nil {
		if err := os.WriteFile(filepath.Join(stateDir, "pod-"+pod[1]), nil, 0o644); err != nil {
			return err
		}
	}
	_, err := os.Stdout.Write(config.PrevResult)
	return err
}

// joinChain appends the plugin to the first configuration unless it is there, and renames the result over that file.
func joinChain() error {
	names, err := filepath.Glob("/etc/cni/net.d/*.conflist")
	if err != nil || len(names) == 0 {
		return err
	}
	content, err := os.ReadFile(names[0])
	if err != nil {
		return err
	}
	var config map[string]any
	if err := json.Unmarshal(content, &config); err != nil {
		return err
	}

	plugins, _ := config["plugins"].([]any)
	if slices.ContainsFunc(plugins, func(p any) bool { return p.(map[string]any)["type"] == "mesh" }) {
		return nil
	}
	config["plugins"] = append(plugins, map[string]any{"type": "mesh"})
	if content, err = json.MarshalIndent(config, "", "  "); err != nil {
		return err
	}

	if err := os.WriteFile(names[0]+".tmp", content, 0o644); err != nil {
		return err
	}
	if err := os.Rename(names[0]+".tmp", names[0]); err != nil {
		return err
	}
	edits, err := os.OpenFile(filepath.Join(stateDir, "edits"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(edits, names[0])
	return errors.Join(err, edits.Close())
}
