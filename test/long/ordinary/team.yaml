apiVersion: v1
kind: ResourceQuota
metadata: { name: team }
spec:
  hard: { pods: 30, requests.cpu: 3, limits.memory: 12Gi, persistentvolumeclaims: 6, requests.storage: 20Gi }
---
apiVersion: v1
kind: LimitRange
metadata: { name: team }
spec:
  limits: [{ type: Container, default: { memory: 256Mi }, defaultRequest: { cpu: 10m, memory: 32Mi } }]
