# Prometheus alerting rules, for the job names in docs/user/monitoring.md. Without Prometheus, use `kontiki alert list`.
groups:
  - name: kontiki
    rules:
      - alert: MachineDoesNotAnswer
        expr: up{job="kubelet"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The agent on {{ $labels.instance }} is unreachable
          description: Power on the node or fix its network. `kontiki member list` shows its status.
      - alert: ApiDoesNotAnswer
        expr: up{job="kube-apiserver"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The API server on {{ $labels.instance }} is unreachable
          description: Run `kontiki status` and `kontiki doctor` on that node.
      - alert: DaemonStandsStill
        expr: kontiki_last_progress_age_seconds > 60
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.part }} of {{ $labels.instance }} has made no progress for a minute"
          description: The watchdog restarts it; `kontiki logs` shows the stack trace.
      - alert: NoLeader
        expr: kontiki_raft_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader, and cannot accept writes"
          description: It reaches no majority of the voters. `kontiki member list` on that node shows which are missing.
      - alert: DiskLow
        expr: kontiki_disk_low == 1
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is low on space
          description: Free space on the disk of the data directory. If half of the voters are low on space, the cluster refuses new objects.
      - alert: DiskFullInADay
        expr: predict_linear(kontiki_disk_free_bytes[6h], 86400) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day
          description: "`kontiki top nodes --since 7d` shows when the growth began."
      - alert: VolumeFullInADay
        expr: predict_linear(kubelet_volume_stats_available_bytes[6h], 86400) < 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} will be full within a day
          description: Expand the PVC (spec.resources.requests.storage), or delete data.
      - alert: BackupOverdue
        expr: kontiki_backup_overdue == 1 or kontiki_volume_backups_overdue > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A scheduled backup is overdue
          description: "`kontiki doctor` shows which one, and why."
      - alert: MemoryRanOut
        expr: increase(container_oom_events_total{container!=""}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} was OOM-killed"
          description: Raise the memory limit of container {{ $labels.container }}, or see `kontiki top pod {{ $labels.pod }}`.
      - alert: ProbesFail
        expr: sum by (namespace, pod, container) (rate(prober_probe_total{probe_type="Readiness", result="failed"}[10m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} keeps failing its readiness probe"
          description: "`kontiki why pod/{{ $labels.pod }} -n {{ $labels.namespace }}` shows the cause."
      - alert: RequestsWait
        expr: sum by (priority_level) (rate(apiserver_flowcontrol_rejected_requests_total[10m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The API server rejects requests of the priority level {{ $labels.priority_level }}
          description: A client sends too many requests. The label flow_schema of apiserver_flowcontrol_dispatched_requests_total identifies it.
      - alert: WebhookFails
        expr: increase(apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error"}[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The webhook {{ $labels.name }} is failing, and blocks writes
          description: Fix its Service, or delete its configuration.
