package policy

import (
	"encoding/json"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// attachment is a Pod sandbox with its addresses. The runtime records it before any container of the Pod starts. The
// API shows the addresses seconds later, or only after a long image pull.
type attachment struct {
	pod       types.NamespacedName
	addresses []netip.Addr
	created   time.Time
}

// attachmentReader reads the attachments from the runtimes' caches of CNI results.
type attachmentReader struct {
	root string
	// byFile holds the files that have been read. Their names contain the sandbox's ID, so their content is constant.
	byFile map[string]attachment
}

// refresh reads new files and forgets deleted ones. It reports whether anything has changed. A file that cannot be
// read is tried again next time, because runtimes do not write it atomically. Its Pod stays blocked until then, or
// until the API has its addresses.
func (r *attachmentReader) refresh() (changed bool) {
	current := map[string]attachment{}
	for _, dir := range []string{"var/lib/cni/results", "var/lib/cni/cache/results"} { // the second is cri-dockerd's
		files, _ := filepath.Glob(filepath.Join(r.root, dir, "*-eth0")) // the pattern is valid
		for _, file := range files {
			if a, known := r.byFile[file]; known {
				current[file] = a
			} else if a, err := readAttachment(file); err == nil {
				current[file] = a
				changed = true
			}
		}
	}

	changed = changed || len(current) != len(r.byFile)
	r.byFile = current
	return changed
}

// newestFirst returns the attachments, beginning with the one that was created last.
func (r *attachmentReader) newestFirst() []attachment {
	return slices.SortedFunc(maps.Values(r.byFile), func(a, b attachment) int { return b.created.Compare(a.created) })
}

func readAttachment(file string) (attachment, error) {
	info, err := os.Stat(file)
	if err != nil {
		return attachment{}, err
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return attachment{}, err
	}

	a, err := parseAttachment(content)
	a.created = info.ModTime()
	return a, err
}

// parseAttachment reads the format of cachedInfo in libcni.
func parseAttachment(content []byte) (attachment, error) {
	var entry struct {
		Arguments [][2]string `json:"cniArgs"`
		Result    struct {
			IPs []struct {
				Address netip.Prefix `json:"address"`
			} `json:"ips"`
		} `json:"result"`
	}
	if err := json.Unmarshal(content, &entry); err != nil {
		return attachment{}, err
	}

	var a attachment
	for _, argument := range entry.Arguments {
		switch name, value := argument[0], argument[1]; name {
		case "K8S_POD_NAMESPACE":
			a.pod.Namespace = value
		case "K8S_POD_NAME":
			a.pod.Name = value
		}
	}
	for _, ip := range entry.Result.IPs {
		if ip.Address.IsValid() {
			a.addresses = append(a.addresses, ip.Address.Addr())
		}
	}
	return a, nil
}
