apiVersion: apps/v1
kind: DaemonSet
metadata: { name: monitoring-node-exporter }
spec:
  selector: { matchLabels: { app: monitoring-node-exporter } }
  template:
    metadata: { labels: { app: monitoring-node-exporter } }
    spec:
      hostNetwork: true
      hostPID: true
      tolerations: [{ operator: Exists, effect: NoSchedule }]
      securityContext: { runAsNonRoot: true, runAsUser: 65534 }
      containers:
        - name: node-exporter
          image: registry.example.test/node-exporter:1
          args: [--path.procfs=/host/proc, --collector.disable-defaults, --collector.cpu, --collector.meminfo]
          ports: [{ name: metrics, containerPort: 9100 }]
          securityContext: { readOnlyRootFilesystem: true }
          readinessProbe: { httpGet: { path: /, port: metrics }, timeoutSeconds: 5 }
          volumeMounts: [{ name: proc, mountPath: /host/proc, readOnly: true }]
      volumes: [{ name: proc, hostPath: { path: /proc } }]
