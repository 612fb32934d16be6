# The site has neither a PodDisruptionBudget nor a preStop hook.
apiVersion: apps/v1
kind: Deployment
metadata: { name: site }
spec:
  replicas: 2
  selector: { matchLabels: { app: site } }
  template:
    metadata: { labels: { app: site } }
    spec:
      containers:
        - name: site
          image: site:test
          readinessProbe: { httpGet: { port: 80 }, periodSeconds: 1, timeoutSeconds: 10 }
---
apiVersion: v1
kind: Service
metadata: { name: site }
spec: { selector: { app: site }, ports: [{ port: 80 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: site }
spec:
  rules:
    - host: site.example.test
      http: &paths
        paths: [{ path: /, pathType: Prefix, backend: { service: { name: site, port: { number: 80 } } } }]
    - host: forgotten.example.test
      http: *paths
