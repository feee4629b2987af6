package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// object is a JSON object. Its keys are encoded in sorted order.
type object = map[string]any

// writePackages writes base.deb and base.rpm with nFPM.
func (r release) writePackages(nfpm, arch string, files []file, base string) error {
	dir, err := os.MkdirTemp("", "kubewright-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	config, err := json.Marshal(r.nfpmConfig(arch, files, dir)) // nFPM reads YAML, which includes JSON
	if err != nil {
		return err
	}

	// nFPM reads its configuration and the files from disk.
	const configName = "nfpm.json"
	for _, f := range append([]file{{name: configName, content: config}}, files...) {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(f.name)), f.content, 0o600); err != nil {
			return err
		}
	}

	for _, format := range []string{"deb", "rpm"} {
		cmd := exec.Command(nfpm, "package", "--config", filepath.Join(dir, configName), "--packager", format,
			"--target", base+"."+format)
		// A fixed environment and the time of the commit make the packages reproducible.
		cmd.Env = []string{fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix()), "TZ=UTC"}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("nFPM could not write the .%s package: %w\n%s", format, err, out)
		}
	}
	return nil
}

// nfpmConfig returns the configuration of nFPM for files that are stored under their base names in dir.
func (r release) nfpmConfig(arch string, files []file, dir string) object {
	var contents []object
	for _, f := range files {
		for _, to := range []struct{ format, path string }{{"deb", f.deb}, {"rpm", f.rpm}} {
			if to.path != "" {
				contents = append(contents, object{"packager": to.format, "dst": to.path,
					"src": filepath.Join(dir, filepath.Base(f.name)), "file_info": object{"mode": f.mode}})
			}
		}
	}

	return object{
		"name": project, "version": r.version, "release": "1", "arch": arch, "section": "admin", "priority": "optional",
		"maintainer": "Kubewright maintainers", "homepage": homepage, "license": license,
		"description": "Install and maintain Kubernetes clusters over SSH\n" +
			"Kubewright builds highly available Kubernetes clusters on Linux machines from\none declarative file.",
		"recommends":       []string{"ca-certificates"},  // for "bundle pull"
		"rpm":              object{"buildhost": project}, // the default is this computer's name
		"disable_globbing": true,
		"contents":         contents,
	}
}
