# VictoriaMetrics with the jobs of Prometheus' example for Kubernetes. Debian's Prometheus is built without the search for such targets.
apiVersion: v1
kind: ServiceAccount
metadata: { name: monitoring }
imagePullSecrets: [{ name: regcred }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: monitoring }
rules:
  - { apiGroups: [""], resources: [nodes, nodes/metrics, services, endpoints, pods], verbs: [get, list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [get, list, watch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [get, list, watch] }
  - { nonResourceURLs: [/metrics, /metrics/cadvisor], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: monitoring }
subjects: [{ kind: ServiceAccount, name: monitoring, namespace: monitoring }]
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: monitoring }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: monitoring }
data:
  prometheus.yml: |
    global: { scrape_interval: 15s }
    scrape_configs:
    - job_name: kubernetes-apiservers
      scheme: https
      tls_config: &authority { ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
      authorization: &token { credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token }
      kubernetes_sd_configs: [{ role: endpoints }]
      relabel_configs:
      - source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_service_name, __meta_kubernetes_endpoint_port_name]
        action: keep
        regex: default;kubernetes;https
    - job_name: kubernetes-nodes
      scheme: https
      tls_config: *authority
      authorization: *token
      kubernetes_sd_configs: [{ role: node }]
      relabel_configs: [{ action: labelmap, regex: __meta_kubernetes_node_label_(.+) }]
    - job_name: kubernetes-cadvisor
      scheme: https
      metrics_path: /metrics/cadvisor
      tls_config: *authority
      authorization: *token
      kubernetes_sd_configs: [{ role: node }]
      relabel_configs: [{ action: labelmap, regex: __meta_kubernetes_node_label_(.+) }]
    - job_name: kubernetes-pods
      kubernetes_sd_configs: [{ role: pod }]
      relabel_configs:
      - { source_labels: [__meta_kubernetes_pod_container_port_name], action: keep, regex: metrics }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: monitoring }
spec:
  serviceName: monitoring
  selector: { matchLabels: { app: monitoring } }
  template:
    metadata: { labels: { app: monitoring } }
    spec:
      serviceAccountName: monitoring
      containers:
        - name: monitoring
          image: registry.example.test/victoria-metrics:1
          args: [-promscrape.config=/config/prometheus.yml, -storageDataPath=/data, -search.latencyOffset=1s]
          ports: [{ name: http, containerPort: 8428 }]
          resources: { requests: { cpu: 50m, memory: 128Mi }, limits: { memory: 512Mi } }
          readinessProbe: { httpGet: { path: /health, port: 8428 }, periodSeconds: 5, timeoutSeconds: 5 }
          volumeMounts: [{ name: config, mountPath: /config }, { name: data, mountPath: /data }]
      volumes: [{ name: config, configMap: { name: monitoring } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 512Mi } } }
---
apiVersion: v1
kind: Service
metadata: { name: monitoring }
spec: { selector: { app: monitoring }, ports: [{ name: http, port: 80, targetPort: http }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: monitoring }
spec:
  tls: [{ hosts: [monitoring.example.test], secretName: wildcard }]
  rules:
    - host: monitoring.example.test
      http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: monitoring, port: { name: http } } } }] }
