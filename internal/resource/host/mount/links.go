package mount

import (
	"path"
	"strings"
)

// maxLinks is the kernel's limit of symbolic links in one path.
const maxLinks = 40

// follow returns the path after each symbolic link on the way to a name; the last one is the real path. It returns
// nothing if there is no link. Targets need not exist: they may be on a disk that is not mounted.
func (h host) follow(name string) []string {
	var targets []string
	for range maxLinks {
		next, isLink := h.followFirst(name)
		if !isLink {
			break
		}
		name = next
		targets = append(targets, next)
	}
	return targets
}

// resolve returns the real path of a name.
func (h host) resolve(name string) string {
	if targets := h.follow(name); len(targets) > 0 {
		return targets[len(targets)-1]
	}
	return name
}

// followFirst replaces the first symbolic link in a path. It stops at a file system that may hang, and at anything that
// it cannot read. In those cases, and if the path has no link, isLink is false.
func (h host) followFirst(name string) (next string, isLink bool) {
	parts := strings.Split(strings.Trim(name, "/"), "/")
	dir := "/"
	for i, part := range parts {
		current := path.Join(dir, part)
		if m := h.holding(current); m != nil && m.Mountpoint != "/" && mayHang(m) {
			return "", false
		}
		info, err := h.env.Files.Stat(current)
		if err != nil {
			return "", false
		}

		if info.Link != "" {
			if path.IsAbs(info.Link) {
				dir = "/"
			}
			return path.Join(dir, info.Link, path.Join(parts[i+1:]...)), true
		}
		dir = current
	}
	return "", false
}
