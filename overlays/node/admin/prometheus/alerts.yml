# Alerts for the etcd cluster {{ cluster }}. `imgbuild status` shows how to fix the problems.
groups:
  - name: "{{ job }}"
    rules:
      - alert: EtcdNoQuorum
        expr: sum(up{job="{{ job }}"}) < {{ majority }}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ cluster }} has lost its quorum: fewer than {{ majority }} members respond"
      - alert: EtcdMemberDown
        expr: up{job="{{ job }}"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The member at {% raw %}{{ $labels.instance }}{% endraw %} does not respond"
      - alert: EtcdNoLeader
        expr: etcd_server_has_leader{job="{{ job }}"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The member at {% raw %}{{ $labels.instance }}{% endraw %} has no leader"
      - alert: EtcdLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job="{{ job }}"}[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ cluster }} keeps electing new leaders: its disks or its network are too slow"
      - alert: EtcdDatabaseNearlyFull
        expr: >-
          etcd_mvcc_db_total_size_in_bytes{job="{{ job }}"}
          > 0.8 * etcd_server_quota_backend_bytes{job="{{ job }}"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The database at {% raw %}{{ $labels.instance }}{% endraw %} has reached 80% of its quota"
      - alert: EtcdSlowDisk
        expr: >-
          histogram_quantile(0.99,
          rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="{{ job }}"}[10m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk at {% raw %}{{ $labels.instance }}{% endraw %} takes more than half a second per write"
      - alert: EtcdCertificatesEnd
        # They expire at {{ until }} seconds since 1970. A renewal writes the new time here: copy this
        # file and the certificates again, and reload Prometheus.
        expr: vector(time()) > {{ until }} - 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: "Certificates of {{ cluster }} expire within 30 days: renew them as imgbuild status shows, then copy the new files here"
