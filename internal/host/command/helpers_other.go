//go:build !linux

package command

import "log"

func enforcePolicies() { log.Fatal("kubewright-policy runs only on Linux") }
