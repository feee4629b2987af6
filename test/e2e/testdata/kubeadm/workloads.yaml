# The database keeps its data on the node labelled disk=ledger. The agent runs on every node.
apiVersion: v1
kind: PersistentVolume
metadata: {name: ledger}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /srv/ledger}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: In, values: [ledger]}]}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  serviceName: ledger
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      containers:
      - name: ledger
        image: docker.io/example/tools:1
        command: [/testserver, serve, "8080"]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: ledger}
spec: {selector: {app: ledger}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec:
      tolerations: [{operator: Exists}]
      containers:
      - {name: agent, image: "docker.io/example/tools:1", command: [/testserver, serve, "8080"]}
---
apiVersion: v1
kind: Secret
metadata: {name: password}
stringData: {password: from-before}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: deployer}
---
apiVersion: v1
kind: Secret
metadata: {name: deployer, annotations: {kubernetes.io/service-account.name: deployer}}
type: kubernetes.io/service-account-token
