// Package bundle implements the bundle store, a content-addressed store for all software that runs on nodes.
//
// A store is an OCI image layout (OCI Image Format Specification 1.1), so other tools can read it. Its index.json lists
// the bundles and, for those tools, the images in them. A bundle contains all software for one Kubernetes version and
// one platform, and is stored as an OCI index of parts. A part is either an image or an artifact: host binaries, or a
// package repository for one family of distributions. Identical content is stored once, even if several parts or
// bundles use it.
//
// Blobs are immutable, are named by their digest and are written atomically. index.json is replaced atomically, under a
// lock, and only after every blob that it references has been stored. An interrupted operation therefore leaves the
// store in either the old or the new state. Prune removes leftover files.
//
// The subdirectory "collected" is a second image layout. It holds collections: the charts and images of users'
// applications.
//
// This package only stores and describes software. Package build creates it, and other packages install it on hosts.
package bundle
