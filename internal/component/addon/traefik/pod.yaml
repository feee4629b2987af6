      # These lines continue the Pod template at the end of deployment.yaml and daemonset.yaml.
      priorityClassName: system-cluster-critical
      serviceAccountName: traefik
      nodeSelector:
        kubernetes.io/os: linux
      tolerations: ${tolerations}
      securityContext:
        # This lets an unprivileged user listen on ports 80 and 443, inside the Pod only.
        sysctls:
        - {name: net.ipv4.ip_unprivileged_port_start, value: "0"}
      containers:
      - name: traefik
        image: ${image}
        imagePullPolicy: IfNotPresent
        args: ${args}
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        ports:
        - {name: web, containerPort: 80, hostPort: ${httpHostPort}, protocol: TCP}
        - {name: websecure, containerPort: 443, hostPort: ${httpsHostPort}, protocol: TCP}
        - {name: ping, containerPort: 8080, protocol: TCP}
        readinessProbe:
          httpGet:
            path: /ping
            port: ping
          # /ping succeeds before Traefik has read its routes.
          initialDelaySeconds: 3
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 3
        livenessProbe:
          httpGet:
            path: /ping
            port: ping
          initialDelaySeconds: 30
          periodSeconds: 10
          timeoutSeconds: 5
        securityContext:
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65532
          runAsGroup: 65532
          allowPrivilegeEscalation: false
          seccompProfile:
            type: RuntimeDefault
          capabilities:
            drop: [ALL]
