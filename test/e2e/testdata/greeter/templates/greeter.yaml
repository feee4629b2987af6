apiVersion: v1
kind: Secret
metadata: {name: greeter}
data:
  password: {{ randAlphaNum 24 | b64enc }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: greeter}
data:
  greeting: {{ .Values.greeting | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: greeter}
spec:
  selector: {matchLabels: {app: greeter}}
  template:
    metadata: {labels: {app: greeter}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: greeter
        image: {{ .Values.image | quote }}
        imagePullPolicy: IfNotPresent
        command: [sh, -c, "sleep 86400"]
