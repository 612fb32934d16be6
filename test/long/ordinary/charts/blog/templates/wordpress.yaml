apiVersion: apps/v1
kind: Deployment
metadata: { name: blog-wordpress }
spec:
  selector: { matchLabels: { app: blog-wordpress } }
  template:
    metadata: { labels: { app: blog-wordpress } }
    spec:
      initContainers:
        - name: copy
          image: registry.example.test/wordpress:6
          command: [sh, -ec, "cp -rL /usr/share/wordpress/. /site; cp /wp-config.php /site"]
          volumeMounts: [{ name: site, mountPath: /site }]
      containers:
        - name: wordpress
          image: registry.example.test/wordpress:6
          envFrom: [{ secretRef: { name: blog-mariadb } }]
          ports: [{ name: http, containerPort: 80 }]
          resources: { requests: { cpu: 100m, memory: 128Mi }, limits: { memory: 512Mi } }
          readinessProbe: { httpGet: { path: /wp-admin/install.php, port: http }, periodSeconds: 5, timeoutSeconds: 5 }
          livenessProbe: { tcpSocket: { port: http }, initialDelaySeconds: 120, timeoutSeconds: 5 }
          volumeMounts: [{ name: site, mountPath: /var/www/html }]
      volumes: [{ name: site, emptyDir: {} }]
---
apiVersion: v1
kind: Service
metadata: { name: blog-wordpress }
spec: { selector: { app: blog-wordpress }, ports: [{ name: http, port: 80, targetPort: http }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: blog }
spec:
  tls: [{ hosts: [blog.example.test], secretName: wildcard }]
  rules:
    - host: blog.example.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: blog-wordpress, port: { name: http } } } }] }
