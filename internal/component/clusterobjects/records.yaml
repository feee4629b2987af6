# The first three objects match kubeadm v1.37.1 (phases/uploadconfig, phases/kubelet and
# phases/bootstraptoken/clusterinfo in cmd/kubeadm/app).
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubeadm-config
  namespace: kube-system
data:
  ClusterConfiguration: ${clusterConfiguration}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubelet-config
  namespace: kube-system
data:
  kubelet: ${kubeletConfiguration}
---
# The controller manager adds and owns the token signatures (jws-kubeconfig-*).
apiVersion: v1
kind: ConfigMap
metadata:
  name: cluster-info
  namespace: kube-public
data:
  kubeconfig: ${clusterInfo}
---
# The approver checks requests for kubelet serving certificates against this inventory.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubewright-inventory
  namespace: kube-system
data:
  nodes.json: ${inventory}
