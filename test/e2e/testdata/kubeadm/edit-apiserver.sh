# Adds two flags and a mount to the API server's manifest. The ConfigMap kubeadm-config does not record them.
mkdir -p /etc/apiserver
(umask 077 && echo "$token,robot,1000" >/etc/apiserver/tokens.csv)
sed -e '/^    - kube-apiserver$/a\    - --token-auth-file=/etc/apiserver/tokens.csv\n    - --service-node-port-range=20000-32767' \
	-e '/^    volumeMounts:$/a\    - {name: tokens, mountPath: /etc/apiserver, readOnly: true}' \
	-e '/^  volumes:$/a\  - {name: tokens, hostPath: {path: /etc/apiserver, type: DirectoryOrCreate}}' \
	/etc/kubernetes/manifests/kube-apiserver.yaml >/root/kube-apiserver.yaml
cat /root/kube-apiserver.yaml >/etc/kubernetes/manifests/kube-apiserver.yaml
