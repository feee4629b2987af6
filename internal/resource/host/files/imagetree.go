package files

import (
	"archive/tar"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

const (
	// Entries with these names delete one file, or all files of a directory, from the lower layers.
	whiteoutPrefix = ".wh."
	opaqueWhiteout = ".wh..wh..opq"

	maxImageEntries  = 100_000 // in all layers together
	maxImageSymlinks = 40      // followed in one path, as in Linux
)

// entryID locates an entry in the layers of an image.
type entryID struct{ layer, index int }

// imageTree is the file system that results from applying an image's layers in order (OCI image specification, "Image
// Layer Filesystem Changeset"). No path in it passes through a symlink, so writing it cannot leave its directory.
type imageTree struct {
	root    *imageNode
	entries int
}

// imageNode is a directory, a symlink or a regular file.
type imageNode struct {
	header   *tar.Header
	content  entryID               // the entry with the content of a regular file
	layer    int                   // the highest layer that has the node, or a file below it
	children map[string]*imageNode // nil unless the node is a directory
}

func newImageTree() *imageTree { return &imageTree{root: implicitDirectory()} }

// implicitDirectory returns a directory that has no entry of its own.
func implicitDirectory() *imageNode {
	return &imageNode{header: &tar.Header{Typeflag: tar.TypeDir, Mode: 0o755}, children: map[string]*imageNode{}}
}

// add applies an entry to the tree. Entries must be added in order.
func (t *imageTree) add(at entryID, header *tar.Header) error {
	t.entries++
	if t.entries > maxImageEntries {
		return fmt.Errorf("the image has more than %d entries", maxImageEntries)
	}
	// A PAX global header is not a file, and the root directory already exists.
	if header.Typeflag == tar.TypeXGlobalHeader || inImage(header.Name) == "." {
		return nil
	}

	dir, name, err := t.parent(header.Name, at.layer)
	if err != nil {
		return fmt.Errorf("%q: %w", header.Name, err)
	}
	// Whiteouts delete from the lower layers: all children of the directory, or the one that they name.
	if name == opaqueWhiteout {
		for child := range dir.children {
			dir.hide(child, at.layer)
		}
		return nil
	}
	if hidden, isWhiteout := strings.CutPrefix(name, whiteoutPrefix); isWhiteout {
		dir.hide(hidden, at.layer)
		return nil
	}

	node := &imageNode{header: header, content: at, layer: at.layer}
	switch header.Typeflag {
	case tar.TypeReg, tar.TypeSymlink: // the node is complete
	case tar.TypeDir: // merges with an existing directory
		node.children = map[string]*imageNode{}
		if old := dir.children[name]; old != nil && old.children != nil {
			node.children = old.children
		}
	case tar.TypeLink: // a hard link shares the header and content of its target
		targetDir, targetName, err := t.parent(header.Linkname, at.layer)
		if err != nil {
			return fmt.Errorf("%q is a hard link to %q: %w", header.Name, header.Linkname, err)
		}
		target := targetDir.children[targetName]
		if target == nil || target.children != nil {
			return fmt.Errorf("%q is a hard link to %q, which is not a file of the image", header.Name, header.Linkname)
		}
		node.header = target.header
		node.content = target.content
	default:
		return fmt.Errorf("%q is not a regular file, directory or link", header.Name)
	}
	dir.children[name] = node
	return nil
}

// inImage returns a clean path relative to the image's root directory. Some image builders write absolute names,
// which container runtimes also read as relative to that directory.
func inImage(name string) string { return path.Join(".", name) }

// parent returns the node of the directory that contains a path, and the path's base name. It creates missing
// directories, and follows symlinks with the image as the root directory. It marks each directory on the way as used by
// the given layer.
func (t *imageTree) parent(name string, layer int) (*imageNode, string, error) {
	name = inImage(name)
	// Each symlink on the way rewrites name, and restarts the walk at the root.
resolve:
	for range maxImageSymlinks {
		if !fs.ValidPath(name) || name == "." {
			return nil, "", errors.New("the path leaves the image")
		}

		dir := t.root
		parts := strings.Split(name, "/")
		for i, part := range parts[:len(parts)-1] {
			if dir.children[part] == nil {
				dir.children[part] = implicitDirectory()
			}

			dir = dir.children[part]
			switch target := dir.header.Linkname; {
			case dir.header.Typeflag == tar.TypeSymlink && path.IsAbs(target):
				name = path.Join(inImage(target), path.Join(parts[i+1:]...))
				continue resolve
			case dir.header.Typeflag == tar.TypeSymlink:
				name = path.Join(path.Join(parts[:i]...), target, path.Join(parts[i+1:]...))
				continue resolve
			case dir.children == nil: // a regular file
				return nil, "", fmt.Errorf("%s is not a directory", part)
			}
			dir.layer = layer // a whiteout in this layer must not remove the directory
		}
		return dir, parts[len(parts)-1], nil
	}
	return nil, "", fmt.Errorf("the path has more than %d symlinks", maxImageSymlinks)
}

// hide removes what the layers below the given layer have put at or below a child of the directory.
func (n *imageNode) hide(name string, layer int) {
	child := n.children[name]
	if child == nil || child.layer < layer {
		delete(n.children, name)
		return
	}
	for below := range child.children {
		child.hide(below, layer)
	}
}

// walk calls do for the node, which has the given path, and then for all nodes below it in sorted order.
func (n *imageNode) walk(name string, do func(name string, n *imageNode) error) error {
	if err := do(name, n); err != nil {
		return err
	}
	for _, child := range slices.Sorted(maps.Keys(n.children)) {
		if err := n.children[child].walk(path.Join(name, child), do); err != nil {
			return err
		}
	}
	return nil
}
