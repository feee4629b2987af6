#!/bin/bash
# Connects from one Pod to another through a Service and DNS. IMAGE is an image of Kubernetes' agnhost.
. hack/ci/common.bash || exit

bin/kubewright kubeconfig --merge
kubectl run web --image "$IMAGE" --port 8080 --expose -- netexec
kubectl wait --for condition=Ready --timeout 5m pod/web
kubectl create job client --image "$IMAGE" -- /agnhost connect --timeout 10s web:8080
kubectl wait --for condition=Complete --timeout 5m job/client
