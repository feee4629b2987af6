{{- if .Values.hookWaitsFor }}
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {helm.sh/hook: pre-upgrade}
spec:
  template:
    spec:
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
      - name: migrate
        image: {{ .Values.image | quote }}
        imagePullPolicy: IfNotPresent
        command: [sh, -c, "true"]
        envFrom:
        - configMapRef:
            name: {{ .Values.hookWaitsFor | quote }}
{{- end }}
