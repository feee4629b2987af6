// Command embedagents packs agents, and writes an overlay with which "go build -overlay" embeds them in kubewright.
//
// Usage, in the root of the repository:
//
//	embedagents OVERLAY AGENT...
//
// Each packed agent is written next to its executable.
package main

import (
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/kubewright/kubewright/internal/engine/agent/packed"
)

// embeddedDir is the directory that the package embedded includes in the program.
const embeddedDir = "cmd/kubewright/embedded/agents"

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "embedagents:", err)
		os.Exit(1)
	}
}

// run packs the agents in args[1:], and writes args[0], a file for "go build -overlay". The overlay makes each packed
// agent appear in embeddedDir under the name of its platform.
func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: embedagents OVERLAY AGENT [AGENT...]")
	}

	replace := map[string]string{}
	for _, agent := range args[1:] {
		platform, err := platformOf(agent)
		if err != nil {
			return err
		}
		if err := pack(platform, agent); err != nil {
			return fmt.Errorf("packing %s: %w", agent, err)
		}

		// The overlay is also used from other directories, so its paths are absolute.
		from, fromErr := filepath.Abs(filepath.Join(embeddedDir, strings.ReplaceAll(platform, "/", "-")))
		to, toErr := filepath.Abs(agent)
		if err := errors.Join(fromErr, toErr); err != nil {
			return err
		}
		replace[from+packed.Extension] = to + packed.Extension
	}

	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return renameio.WriteFile(args[0], overlay, 0o644)
}

// platformOf returns the platform that a Go program was built for.
func platformOf(program string) (string, error) {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return "", err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	return settings["GOOS"] + "/" + settings["GOARCH"], nil
}

// pack writes the packed form of an agent, unless it is up to date. The write is atomic, because builds may run
// concurrently.
func pack(platform, agent string) error {
	executable, err := os.ReadFile(agent)
	if err != nil {
		return err
	}

	if old, err := os.Open(agent + packed.Extension); err == nil {
		header, err := packed.ReadHeader(old)
		_ = old.Close()
		if err == nil && header == packed.Describe(platform, executable) {
			return nil
		}
	}

	data, err := packed.Pack(platform, executable)
	if err != nil {
		return err
	}
	return renameio.WriteFile(agent+packed.Extension, data, 0o644)
}
