// Package v1alpha1 defines the cluster file: its fields, defaults and validation.
//
// Parse reads a file and reports all of its errors at once, each with a line and column. The result has defaults filled
// in and host ranges expanded. This package validates only the file; checks that need access to a host belong
// elsewhere.
package v1alpha1
