#!/bin/sh
# Builds a highly available cluster on five local test machines, deploys a web server, denies a connection with a
# NetworkPolicy, and simulates a power failure of a control plane node. The cluster is left running. Its cluster file,
# kubeconfig and kubectl are in $DEMO_DIR.
set -eu
bundle=${BUNDLE:-build}
dir=${DEMO_DIR:-$HOME/kubewright-demo}
mkdir -p "$dir/home/.ssh"
set="--set ${DEMO_SET:-demo}"
say() { if [ -t 2 ]; then printf '\n\033[1m%s\033[0m\n' "$*" >&2; else printf '\n%s\n' "$*" >&2; fi; }
# end N COMMAND... prints the last N lines of the output, or all of it on failure. A pipe would hide the exit code.
end() {
	lines=$1
	shift
	"$@" >"$dir/said" || {
		cat "$dir/said"
		exit 1
	}
	tail -n "$lines" "$dir/said"
}
data=${XDG_DATA_HOME:-$HOME/.local/share}
# A pulled or imported bundle gets its own store. It would replace a built one, or be ignored beside a newer one.
[ "$bundle" = build ] || data=$dir/data
export XDG_DATA_HOME="$data"
kw() {
	say "\$ kubewright $*"
	HOME="$dir/home" bin/kubewright "$@"
}
machines() {
	say "\$ kubewright machines $*"
	bin/kubewright machines $set "$@"
}
on() { bin/kubewright machines $set ssh "$@"; }

# The machines come first, so that a computer that cannot run them fails before Kubernetes is compiled.
machines up --count 5 >&2
case $bundle in
build | pull) set -- "$bundle" ${DEBIAN_MIRROR:+--mirror "debian=$DEBIAN_MIRROR"} --file= ;;
*) set -- import "$bundle" ;;
esac
say "\$ kubewright bundle $*"
# shellcheck disable=SC2086 # a list of words
bin/kubewright bundle "$@" ${BUNDLE_FLAGS:-}

# Trust the machines' host keys in advance, to avoid prompts.
cp "$(bin/kubewright machines list $set -o json | sed -n 's/^ *"knownHosts": "\(.*\)",*$/\1/p')" "$dir/home/.ssh/known_hosts"
rm -f "$dir/cluster.yaml"
kw init "$dir/cluster.yaml" --name demo --from-machines $set
cat "$dir/cluster.yaml"
address() { sed -n "s/.*{name: $1, address: \([^,]*\),.*/\1/p" "$dir/cluster.yaml"; }

end 1 kw plan "$dir/cluster.yaml"
end 2 kw apply "$dir/cluster.yaml" --yes
kw runs show
kw apply "$dir/cluster.yaml" --yes # does nothing
kw status "$dir/cluster.yaml"
kw kubeconfig "$dir/cluster.yaml" -o "$dir/kubeconfig"

# kubectl is in the bundle.
version=$(bin/kubewright bundle list -o json | sed -n 's/^ *"kubernetes": "\(.*\)",*$/\1/p' | head -n 1)
[ -x "$dir/usr/local/bin/kubectl" ] || bin/kubewright bundle unpack "$version" programs "$dir" >/dev/null
quiet_kubectl() { KUBECONFIG="$dir/kubeconfig" "$dir/usr/local/bin/kubectl" "$@"; }
kubectl() {
	say "\$ kubectl $*"
	quiet_kubectl "$@"
}
say "loading an image with a web server on m4 and m5"
for m in m4 m5; do
	bin/testserver image | on "$m" -- ctr --namespace k8s.io images import - >/dev/null
done
kubectl apply -f - <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "kubewright.dev/testserver:1", args: [serve, "8080"], readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
END
kubectl rollout status deployment/web --timeout=120s
kubectl get nodes,pods --output wide
say "\$ curl http://$(address m4):30080/hostname"
curl --silent --show-error --max-time 10 --retry 5 --retry-all-errors "http://$(address m4):30080/hostname"
echo

# Connect from one web server to the other, before and after a NetworkPolicy denies it.
client=$(quiet_kubectl get pods --selector app=web --output 'jsonpath={.items[0].metadata.name}')
server=$(quiet_kubectl get pods --selector app=web --output 'jsonpath={.items[1].status.podIP}'):8080
kubectl exec "$client" -- /testserver connect "$server"
echo connected
kubectl apply -f - <<END
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny-egress}
spec: {podSelector: {matchLabels: {app: web}}, policyTypes: [Egress]}
END
say "\$ kubectl exec $client -- /testserver connect $server 1s"
tries=0
until quiet_kubectl exec "$client" -- /testserver connect "$server" 1s 2>&1 | grep 'i/o timeout'; do
	tries=$((tries + 1))
	[ "$tries" -lt 50 ] || {
		echo 'The NetworkPolicy deny-egress is not enforced. "kubewright status" shows why.' >&2
		exit 1
	}
	sleep 0.2
done
echo "denied by the NetworkPolicy deny-egress"
kubectl delete networkpolicy deny-egress

machines kill m3 # simulate a power failure of a control plane node
say "\$ curl http://$(address m5):30080/hostname"
curl --silent --show-error --max-time 10 --retry 5 --retry-all-errors "http://$(address m5):30080/hostname"
echo
kubectl get pods --selector app=web
machines start m3
say "waiting until m3 is back"
tries=0
until HOME="$dir/home" bin/kubewright status "$dir/cluster.yaml" >"$dir/said" 2>&1; do
	tries=$((tries + 1))
	[ "$tries" -lt 100 ] || {
		cat "$dir/said"
		exit 1
	}
	sleep 1
done
[ -z "${SUDO_USER:-}" ] || say 'The demo ran as root. For the following commands, first start a shell with "sudo -s".'
cat <<END

The cluster is up. Try:
  export KUBECONFIG=$dir/kubeconfig PATH=\$PATH:$dir/usr/local/bin
  kubectl get nodes
  kubectl top nodes
  curl http://$(address m4):30080/hostname
  HOME=$dir/home XDG_DATA_HOME=$data bin/kubewright status $dir/cluster.yaml
  bin/kubewright machines ssh m1 $set
  bin/kubewright machines cut m1 m2 $set        # block traffic between m1 and m2; not on WSL2
  bin/kubewright machines heal m1 m2 $set
  HOME=$dir/home XDG_DATA_HOME=$data bin/kubewright reset --all --file $dir/cluster.yaml
  bin/kubewright machines down --all $set       # remove the machines

To see the cluster in a browser, run:
  HOME=$dir/home XDG_DATA_HOME=$data bin/kubewright dashboard $dir/cluster.yaml
END
