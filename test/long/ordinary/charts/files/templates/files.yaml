# WebDAV. The PVC `files-media` is thin-provisioned, and larger than the free space of its node.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: files }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 256Mi } } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: files-media }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 6Gi } } }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: files }
data:
  site.conf: |
    dav_methods PUT DELETE;
    create_full_put_path on;
    autoindex on;
    autoindex_format json;
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: files }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: files } }
  template:
    metadata: { labels: { app: files } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001 }
      containers:
        - name: nginx
          image: registry.example.test/nginx:1.22
          ports: [{ name: http, containerPort: 8080 }]
          readinessProbe: { httpGet: { path: /, port: http }, periodSeconds: 5, timeoutSeconds: 5 }
          volumeMounts:
            - { name: config, mountPath: /etc/nginx/conf.d }
            - { name: files, mountPath: /var/www/html }
            - { name: media, mountPath: /media }
      volumes:
        - { name: config, configMap: { name: files } }
        - { name: files, persistentVolumeClaim: { claimName: files } }
        - { name: media, persistentVolumeClaim: { claimName: files-media } }
---
apiVersion: v1
kind: Service
metadata: { name: files }
spec: { selector: { app: files }, ports: [{ name: http, port: 80, targetPort: http }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: files }
spec:
  tls: [{ hosts: [files.example.test], secretName: wildcard }]
  rules:
    - host: files.example.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: files, port: { name: http } } } }] }
