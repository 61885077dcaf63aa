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
          description: >-
            At the quota, writes fail. Delete keys and run imgbuild defrag --compact; or give the node more disk
            space and memory, which the quota follows unless the recipe sets etcd.quota.
      - alert: EtcdDatabaseFillingUp
        # Below that share, it may be history, which the members discard in time.
        expr: >-
          predict_linear(etcd_mvcc_db_total_size_in_bytes{job="{{ job }}"}[1h], 4 * 3600)
          > etcd_server_quota_backend_bytes{job="{{ job }}"}
          and etcd_mvcc_db_total_size_in_bytes > 0.7 * etcd_server_quota_backend_bytes
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The database at {% raw %}{{ $labels.instance }}{% endraw %} will reach its quota within four hours"
          description: "Delete keys, or enlarge the disk and reboot."
      - alert: EtcdDiskTooSmall
        # A node chooses this quota if its disk is too small for any.
        expr: etcd_server_quota_backend_bytes{job="{{ job }}"} == {{ min_quota }}
        labels: { severity: warning }
        annotations:
          summary: "The disk at {% raw %}{{ $labels.instance }}{% endraw %} is too small for etcd"
          description: "Enlarge the disk, and reboot."
      - alert: EtcdWritesOutrunDisk
        # etcd deletes old log files every 30 s. Until then, they can use the space of the database and its copy.
        expr: >-
          30 * rate(etcd_disk_wal_write_bytes_total{job="{{ job }}"}[2m])
          > {{ log_backlog }} + 2 * (etcd_server_quota_backend_bytes{job="{{ job }}"}
          - etcd_mvcc_db_total_size_in_bytes{job="{{ job }}"})
        labels: { severity: warning }
        annotations:
          summary: "The log at {% raw %}{{ $labels.instance }}{% endraw %} grows fast enough to fill its disk"
          description: "Write less, or enlarge the disk and reboot."
      - alert: EtcdRestarting
        expr: changes(process_start_time_seconds{job="{{ job }}"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: "etcd at {% raw %}{{ $labels.instance }}{% endraw %} keeps restarting"
          description: "Its disk or memory may be full: imgbuild status shows the cause."
      - alert: NodeDiskNearlyFull
        # Only nodes with the package prometheus-node-exporter report this.
        expr: >-
          node_filesystem_avail_bytes{job="{{ job }}-nodes", mountpoint="/var"} < {{ low_space }}
          or node_filesystem_avail_bytes{job="{{ job }}-nodes", mountpoint="/var"}
          < 0.1 * node_filesystem_size_bytes{job="{{ job }}-nodes", mountpoint="/var"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "/var at {% raw %}{{ $labels.instance }}{% endraw %} is almost full"
          description: "Delete unneeded files, or enlarge the disk and reboot."
      - alert: EtcdSlowDisk
        expr: >-
          histogram_quantile(0.99,
          rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="{{ job }}"}[10m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk at {% raw %}{{ $labels.instance }}{% endraw %} takes more than half a second per write"
{%- if period %}
      - alert: EtcdNoSnapshot
        # Together, the range and the wait are two periods. The wait begins again after a time without power.
        expr: >-
          count(up{job="{{ job }}"} == 1) unless sum(increase(
          grpc_server_handled_total{job="{{ job }}", grpc_method="Snapshot", grpc_code="OK"}[{{ period }}s])) > 0
        for: {{ period }}s
        labels: { severity: critical }
        annotations:
          summary: "No member of {{ cluster }} has taken a snapshot for two periods"
{%- endif %}
{%- if has_upload %}
      - alert: EtcdNoOffSiteCopy
        # A member sends this request every five minutes, as long as it has uploaded the snapshot of the current period.
        expr: >-
          count(up{job="{{ job }}"} == 1) unless sum(increase(
          etcd_server_client_requests_total{job="{{ job }}", client_api_version="imgbuild-off-site"}[15m])) > 0
        for: {{ period }}s
        labels: { severity: critical }
        annotations:
          summary: "No member of {{ cluster }} has uploaded a snapshot for two periods"
{%- endif %}
      - alert: EtcdCertificatesEnd
        # They expire at {{ until }} seconds since 1970. A renewal writes the new time here: copy this
        # file and the certificates again, and reload Prometheus.
        expr: vector(time()) > {{ until }} - 30 * 86400
        labels: { severity: warning }
        annotations:
          summary: "Certificates of {{ cluster }} expire within 30 days: renew them as imgbuild status shows, then copy the new files here"
