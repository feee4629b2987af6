# web/server.yaml
apiVersion: v1
kind: Namespace
metadata: {name: web}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pages}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 100Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      containers:
      - name: httpd
        image: docker.io/library/busybox:1.37.0
        command:
        - sh
        - -ec
        - |
          test -f /pages/index.html || echo "Hello from a volume, written by $HOSTNAME" >/pages/index.html
          exec httpd -f -p 8080 -h /pages
        readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 2}
        volumeMounts: [{name: pages, mountPath: /pages}]
      volumes:
      - {name: pages, persistentVolumeClaim: {claimName: pages}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
