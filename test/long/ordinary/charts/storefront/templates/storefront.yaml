# A stateless site in two replicas. It must answer every request through rollouts, reboots and upgrades.
apiVersion: apps/v1
kind: Deployment
metadata: { name: storefront }
spec:
  replicas: 2
  selector: { matchLabels: { app: storefront } }
  template:
    metadata: { labels: { app: storefront } }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001, seccompProfile: { type: RuntimeDefault } }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: storefront } } }
      initContainers:
        - name: render
          image: registry.example.test/nginx:1.22
          command: [sh, -c, "printf {{ .Values.version }} >/site/index.html"]
          volumeMounts: [{ name: site, mountPath: /site }]
      containers:
        - name: nginx
          image: registry.example.test/nginx:1.22
          ports: [{ name: http, containerPort: 8080 }]
          securityContext: { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          resources: { requests: { cpu: 20m, memory: 32Mi }, limits: { cpu: 500m, memory: 128Mi } }
          readinessProbe: { httpGet: { path: /, port: http }, periodSeconds: 5, timeoutSeconds: 3 }
          livenessProbe: { tcpSocket: { port: http }, initialDelaySeconds: 30, timeoutSeconds: 5 }
          lifecycle: { preStop: { exec: { command: [sleep, "3"] } } }
          volumeMounts: [{ name: site, mountPath: /var/www/html }, { name: tmp, mountPath: /tmp }]
      volumes: [{ name: site, emptyDir: {} }, { name: tmp, emptyDir: {} }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: storefront }
spec: { minAvailable: 1, selector: { matchLabels: { app: storefront } } }
---
apiVersion: v1
kind: Service
metadata: { name: storefront }
spec: { selector: { app: storefront }, ports: [{ name: http, port: 80, targetPort: http }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: storefront }
spec:
  tls: [{ hosts: [storefront.example.test], secretName: wildcard }]
  rules:
    - host: storefront.example.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: storefront, port: { name: http } } } }] }
