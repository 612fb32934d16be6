# nginx in front of PHP-FPM, with PgBouncer as a sidecar.
apiVersion: v1
kind: ConfigMap
metadata: { name: shop-api }
data:
  site.conf: |
    location / {
      include fastcgi_params;
      fastcgi_param SCRIPT_FILENAME /app/index.php;
      fastcgi_pass 127.0.0.1:9000;
    }
  pgbouncer.ini: |
    [databases]
    postgres = host=shop-postgres user=postgres password=only-for-this-test
    [pgbouncer]
    listen_addr = 127.0.0.1
    unix_socket_dir =
    auth_type = any
    server_login_retry = 1
    server_connect_timeout = 3
    query_wait_timeout = 3
    query_timeout = 5
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: shop-api }
spec:
  selector: { matchLabels: { app: shop-api } }
  template:
    metadata: { labels: { app: shop-api } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 65534 }
      initContainers:
        - name: pgbouncer
          image: registry.example.test/pgbouncer:1
          restartPolicy: Always
          args: [/config/pgbouncer.ini]
          volumeMounts: [{ name: config, mountPath: /config }]
      containers:
        - name: php
          image: "registry.example.test/shop:{{ .Values.version }}"
          securityContext: { readOnlyRootFilesystem: true }
          resources: { requests: { cpu: 100m, memory: 64Mi }, limits: { memory: 256Mi } }
          startupProbe: { tcpSocket: { port: 9000 }, periodSeconds: 2, failureThreshold: 60 }
          lifecycle: { preStop: { exec: { command: [sleep, "5"] } } }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
        - name: nginx
          image: registry.example.test/nginx:1.22
          ports: [{ name: http, containerPort: 8080 }]
          securityContext: { readOnlyRootFilesystem: true }
          readinessProbe: { httpGet: { path: /version, port: http }, periodSeconds: 5, timeoutSeconds: 5 }
          lifecycle: { preStop: { exec: { command: [sleep, "5"] } } }
          volumeMounts:
            - { name: config, mountPath: /etc/nginx/conf.d/site.conf, subPath: site.conf }
            - { name: tmp, mountPath: /tmp }
      volumes: [{ name: config, configMap: { name: shop-api } }, { name: tmp, emptyDir: {} }]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: shop-api }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: shop-api }
  minReplicas: 2
  maxReplicas: 3
  metrics: [{ type: Resource, resource: { name: cpu, target: { type: Utilization, averageUtilization: 50 } } }]
---
apiVersion: v1
kind: Service
metadata: { name: shop-api }
spec: { selector: { app: shop-api }, ports: [{ name: http, port: 80, targetPort: http }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: shop }
spec:
  tls: [{ hosts: [shop.example.test], secretName: wildcard }]
  rules:
    - host: shop.example.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: shop-api, port: { name: http } } } }] }
