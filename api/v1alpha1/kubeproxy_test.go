package v1alpha1

import "testing"

func TestKubeProxyAsSwitch(t *testing.T) {
	for value, disabled := range map[string]bool{"false": true, "true": false, "{disabled: true}": true} {
		c, err := Parse("cluster.yaml", []byte(small+"network: {plugin: none}\nkubeProxy: "+value+"\n"))
		if err != nil || c.KubeProxy.Disabled != disabled {
			t.Errorf("Parse() with kubeProxy: %s = %+v, %v; want Disabled to be %t", value, c, err, disabled)
		}
	}
	for _, wrong := range []string{`kubeProxy: "false"`, "kubelet: false"} {
		if _, err := Parse("cluster.yaml", []byte(small+wrong)); err == nil {
			t.Errorf("%s is accepted", wrong)
		}
	}
}
