# For `promtool test rules`: each instance but `healthy` and `history` has one problem, with a default image's quota of 214 MiB.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'etcd_server_quota_backend_bytes{job="etcd-tls", instance="healthy"}', values: 224395264x30 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-tls", instance="healthy"}', values: 170000000x30 }
      - { series: 'etcd_disk_wal_write_bytes_total{job="etcd-tls", instance="healthy"}', values: 0+60000000x30 }
      - { series: 'process_start_time_seconds{job="etcd-tls", instance="healthy"}', values: 1x20 2x10 }
      - { series: 'node_filesystem_avail_bytes{job="etcd-tls-nodes", instance="healthy", mountpoint="/var"}', values: 300000000x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="etcd-tls", instance="growing"}', values: 224395264x30 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-tls", instance="growing"}', values: 140000000+1000000x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="etcd-tls", instance="history"}', values: 224395264x30 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-tls", instance="history"}', values: 0+4000000x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="etcd-tls", instance="small"}', values: 16777216x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="etcd-tls", instance="busy"}', values: 224395264x30 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-tls", instance="busy"}', values: 170000000x30 }
      - { series: 'etcd_disk_wal_write_bytes_total{job="etcd-tls", instance="busy"}', values: 0+600000000x30 }
      - { series: 'process_start_time_seconds{job="etcd-tls", instance="crashing"}', values: 0+60x30 }
      - { series: 'node_filesystem_avail_bytes{job="etcd-tls-nodes", instance="full", mountpoint="/var"}', values: 100000000x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="EtcdDatabaseFillingUp", instance="growing"}', value: 1 }
          - { labels: '{alertname="EtcdDiskTooSmall", instance="small"}', value: 1 }
          - { labels: '{alertname="EtcdWritesOutrunDisk", instance="busy"}', value: 1 }
          - { labels: '{alertname="EtcdRestarting", instance="crashing"}', value: 1 }
          - { labels: '{alertname="NodeDiskNearlyFull", instance="full"}', value: 1 }
