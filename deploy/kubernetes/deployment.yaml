apiVersion: apps/v1
kind: Deployment
metadata:
  name: pumphouse
spec:
  replicas: 3
  # An old pod stops only after a new one has been ready for a while.
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: pumphouse
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pumphouse
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9181"
    spec:
      serviceAccountName: pumphouse
      # The sleep in preStop, host.shutdown_timeout, and 10 seconds more.
      terminationGracePeriodSeconds: 45
      # They would be variables whose names start with PUMPHOUSE_, like the program's own.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        # Lets the host read the secrets.
        fsGroup: 65532
        # A custom profile must let workers use seccomp and Landlock.
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: pumphouse
      containers:
        - name: pumphouse
          image: pumphouse
          ports:
            - { name: admin, containerPort: 9180 }
            - { name: metrics, containerPort: 9181 }
          startupProbe:
            httpGet: { path: /healthz, port: metrics }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: metrics }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            # Gives the Service time to stop sending requests to this pod.
            preStop:
              sleep:
                seconds: 5
          # The host, its workers and its compilers share the memory limit. Near it, new work waits.
          # After a very fast peak, Kubernetes may kill the host too; see docs/how-it-works/security.md.
          resources:
            # Keep both equal: the host plans with the limit, and a node may evict a pod that exceeds its request.
            # 4Gi has room for a compiler, which may use 2 GiB, next to the host and its workers.
            requests: { cpu: "1", memory: 4Gi }
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: config, mountPath: /etc/pumphouse, readOnly: true }
            - { name: secrets, mountPath: /secrets/host, readOnly: true }
            - { name: tls, mountPath: /secrets/tls, readOnly: true }
            - { name: state, mountPath: /var/lib/pumphouse }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          configMap: { name: pumphouse }
        - name: secrets
          secret: { secretName: pumphouse, defaultMode: 288 } # 0440
        - name: tls
          secret: { secretName: pumphouse-tls, defaultMode: 288 }
        # A new pod gets the handlers from the database, and compiles them again.
        - name: state
          emptyDir: {}
        - name: tmp
          emptyDir: {}
