apiVersion: v1
kind: Service
metadata: { name: shop-redis }
spec: { selector: { app: shop-redis }, ports: [{ name: redis, port: 6379 }, { name: metrics, port: 9121 }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop-redis }
spec:
  selector: { matchLabels: { app: shop-redis } }
  template:
    metadata: { labels: { app: shop-redis } }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true, runAsUser: 1001 }
      containers:
        - name: redis
          image: registry.example.test/redis:7
          args: [--save, "", --protected-mode, "no"]
          ports: [{ name: redis, containerPort: 6379 }]
          securityContext: { readOnlyRootFilesystem: true }
          resources: { requests: { cpu: 20m, memory: 64Mi }, limits: { cpu: 150m, memory: 192Mi } }
          readinessProbe: { exec: { command: [redis-cli, ping] }, periodSeconds: 5, timeoutSeconds: 5 }
        - name: metrics
          image: registry.example.test/redis-exporter:1
          ports: [{ name: metrics, containerPort: 9121 }]
