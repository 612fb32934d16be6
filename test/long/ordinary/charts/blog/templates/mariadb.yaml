apiVersion: v1
kind: Secret
metadata: { name: blog-mariadb }
stringData: { MYSQL_DATABASE: wordpress, MYSQL_USER: wordpress, MYSQL_PASSWORD: only-for-this-test }
---
apiVersion: v1
kind: Service
metadata: { name: blog-mariadb }
spec: { clusterIP: None, selector: { app: blog-mariadb }, ports: [{ port: 3306 }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: blog-mariadb }
spec:
  serviceName: blog-mariadb
  selector: { matchLabels: { app: blog-mariadb } }
  template:
    metadata: { labels: { app: blog-mariadb } }
    spec:
      containers:
        - name: mariadb
          image: registry.example.test/mariadb:10
          envFrom: [{ secretRef: { name: blog-mariadb } }]
          ports: [{ name: mysql, containerPort: 3306 }]
          resources: { requests: { cpu: 100m, memory: 256Mi }, limits: { memory: 512Mi } }
          readinessProbe: { exec: { command: [mariadb-admin, status] }, periodSeconds: 5, timeoutSeconds: 5 }
          volumeMounts: [{ name: data, mountPath: /var/lib/mysql, subPath: mysql }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
