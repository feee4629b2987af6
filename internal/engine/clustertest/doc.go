// Package clustertest provides cluster files, host facts and bundles for tests.
package clustertest
