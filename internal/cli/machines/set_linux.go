package machines

import (
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/internal/machines/inside"
)

func openSet(c machines.Config) (Set, error) {
	set, err := machines.Open(c)
	if err != nil {
		return nil, err
	}
	return set, nil
}

func boot() error { return inside.Boot("/sbin/init") }
