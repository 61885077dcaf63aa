# Monitors the etcd cluster {{ cluster }}:  prometheus --config.file=prometheus.yml
# Or copy the job into your own configuration, with the files that it refers to.
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: "{{ job }}"
    scheme: https
    scrape_interval: 30s
    tls_config:
      ca_file: ../ca.crt
      cert_file: ../{{ client }}.crt
      key_file: ../{{ client }}.key
{%- if hidden %}
    # On {{ hidden }}, metrics are served on loopback only (listen-client-http-urls).
{%- endif %}
    static_configs:
      - targets:
{%- for target in targets %}
          - "{{ target }}"
{%- else %} []
{%- endfor %}
{%- if exporters %}
  - job_name: "{{ job }}-nodes"
    scrape_interval: 30s
    static_configs:
      - targets:
{%- for target in exporters %}
          - "{{ target }}"
{%- endfor %}
{%- endif %}
