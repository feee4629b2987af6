//go:build ignore

// Command kubernetes says of Kubernetes what "--help" of its programs leaves out: gates of features that are stable or
// deprecated, which gates are locked, and the fields of configuration files. It is compiled with the go.mod that the
// programs of a bundle are built with, runs while that is built, and is no part of it.
package main

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apiserver/pkg/util/feature"
	logs "k8s.io/component-base/logs/api/v1"
	metrics "k8s.io/component-base/metrics/features"
	_ "k8s.io/controller-manager/pkg/features/register"
	kubeproxy "k8s.io/kube-proxy/config/v1alpha1"
	scheduler "k8s.io/kube-scheduler/config/v1"
	kubelet "k8s.io/kubelet/config/v1beta1"
	_ "k8s.io/kubernetes/pkg/features"
)

// gate and fields are as package bundle reads them.
type gate struct {
	Stage   string `json:"stage,omitempty"`
	Default bool   `json:"default"`
	Locked  bool   `json:"locked,omitempty"`
}

type fields map[string]fields

func main() {
	runtime.Must(logs.AddFeatureGates(feature.DefaultMutableFeatureGate))
	runtime.Must(metrics.AddFeatureGates(feature.DefaultMutableFeatureGate))
	gates := map[string]gate{}
	for name, spec := range feature.DefaultMutableFeatureGate.GetAll() {
		gates[string(name)] = gate{string(spec.PreRelease), spec.Default, spec.LockToDefault}
	}
	runtime.Must(json.NewEncoder(os.Stdout).Encode(map[string]any{"gates": gates, "configurations": map[string]fields{
		"KubeletConfiguration":       fieldsOf(reflect.TypeFor[kubelet.KubeletConfiguration]()),
		"KubeProxyConfiguration":     fieldsOf(reflect.TypeFor[kubeproxy.KubeProxyConfiguration]()),
		"KubeSchedulerConfiguration": fieldsOf(reflect.TypeFor[scheduler.KubeSchedulerConfiguration]()),
	}}))
}

// fieldsOf are the fields of a type: of lists those of each element, and of maps one called * for all. What is no
// struct, or reads itself, has none.
func fieldsOf(t reflect.Type) fields {
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return fieldsOf(t.Elem())
	case reflect.Map:
		return fields{"*": fieldsOf(t.Elem())}
	case reflect.Struct:
		all := fields{}
		for i := range t.NumField() {
			f := t.Field(i)
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			switch {
			case name != "" && name != "-":
				all[name] = fieldsOf(f.Type)
			case name == "" && f.Anonymous:
				for name, of := range fieldsOf(f.Type) {
					all[name] = of
				}
			}
		}
		return all
	}
	return nil
}
