apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
---
# Guaranteed.
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      shareProcessNamespace: true
      containers:
        - name: main
          image: busybox:1
          command: [sh, -c, "echo hello >/index.html; exec busybox httpd -f -h /"]
          resources: { limits: { cpu: 500m, memory: 64Mi } }
---
# BestEffort.
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: busybox:1
      command: [sleep, "99999"]
      lifecycle: { postStart: { exec: { command: [sh, -c, "cat /proc/self/oom_score_adj >/hook"] } } }
      startupProbe: { timeoutSeconds: 300, periodSeconds: 2, exec: { command: [sh, -c, "cat /proc/self/oom_score_adj >/probe"] } }
---
# BestEffort, and larger than the client.
apiVersion: v1
kind: Pod
metadata: { name: node-agent }
spec:
  terminationGracePeriodSeconds: 1
  hostPID: true
  restartPolicy: Never
  containers:
    - name: main
      image: busybox:1
      command: [sh, -c, "busybox dd if=/dev/zero bs=4M count=1 | sleep 99999"]
      securityContext: { privileged: true }
---
apiVersion: v1
kind: Pod
metadata: { name: greedy }
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: busybox:1
      command: [busybox, dd, if=/dev/zero, of=/dev/null, bs=100M, count=1]
      resources: { limits: { memory: 24Mi } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { storageClassName: local, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
# Uses three quarters of its limit, and writes more than twice the limit.
apiVersion: v1
kind: Pod
metadata: { name: writer }
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: busybox:1
      command:
        [sh, -ec, "dd if=/dev/zero of=/memory/used bs=1M count=96; dd if=/dev/zero of=/data/file bs=64k count=4800 conv=fsync"]
      resources: { limits: { memory: 128Mi } }
      volumeMounts: [{ name: memory, mountPath: /memory }, { name: data, mountPath: /data }]
  volumes: [{ name: memory, emptyDir: { medium: Memory } }, { name: data, persistentVolumeClaim: { claimName: data } }]
