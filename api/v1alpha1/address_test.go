package v1alpha1

import "testing"

func TestAddressMayBeAnSSHAlias(t *testing.T) {
	for address, valid := range map[string]bool{"db_1": true, "DB_Server.lab": true, "-v": false, "a b": false,
		"a;b": false, "a..b": false, "10.0.0.256": false} {
		_, _, err := ParseWithWarnings("cluster.yaml", []byte("apiVersion: "+APIVersion+"\nkind: Cluster\nname: c\n"+
			"hosts: [{name: a, address: '"+address+"', roles: [control-plane, etcd, worker]}]\n"))
		if (err == nil) != valid {
			t.Errorf("parsing a host with the address %q = %v; want valid: %t", address, err, valid)
		}
	}
}
