# Prometheus alerting rules for Quire. See docs/tasks/metrics.md for the setup.
# Every expression keeps the `cluster` label from the scrape config, so one Prometheus can monitor several clusters.
# Tested by tests/datacenter/alerts_test.yml.
groups:
  - name: quire-quorum
    rules:
      - alert: QuireQuorumLost
        expr: quire_quorate == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has lost quorum. Its configuration is read-only."
      - alert: QuireQuorumAtRisk
        expr: max by (cluster) (quire_votes == quire_votes_needed < quire_votes_expected)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }} votes are left. The cluster will lose quorum if another node fails."
      - alert: QuireNodeOffline
        expr: max by (cluster, node) (quire_node_online) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} is offline."
      - alert: QuireNodeNotScraped
        expr: up{job="quire"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped. See the Targets page in Prometheus."

  - name: quire-links
    rules:
      - alert: QuireLinkDown
        expr: >-
          quire_link_up == 0
          and on (cluster, instance, peer) label_replace(quire_node_online == 1, "peer", "$1", "node", "(.*)")
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} is down. Another link is still up."
      - alert: QuireLinkUnsteady
        expr: increase(quire_link_flaps_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} is flapping."
      - alert: QuireLinkSlow
        expr: quire_link_latency_seconds > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            High latency on link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }}
            ({{ $value | humanizeDuration }}) slows down configuration changes.
      - alert: QuireClockApart
        expr: quantile by (cluster, node) (0.5, abs(quire_node_clock_offset_seconds)) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.node }} is off by {{ $value }} s. Check its time synchronization."

  - name: quire-store
    rules:
      - alert: QuireStoreReadOnly
        expr: quire_store_writable == 0 unless on (cluster, instance) quire_quorate == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has quorum but is read-only. Its web UI shows the reason."
      - alert: QuireStoreLagging
        expr: max by (cluster) (quire_store_lagging_nodes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Nodes lagging behind on configuration changes: {{ $value }}. See Datacenter → Cluster."
      - alert: QuireStoreDamaged
        expr: quire_store_scrub_findings > 0
        labels: {severity: critical}
        annotations:
          summary: "The configuration store on {{ $labels.instance }} is damaged (scrub errors: {{ $value }})."
      - alert: QuireStoreAlmostFull
        expr: quire_store_size_bytes / quire_store_size_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The configuration store is {{ $value | humanizePercentage }} full."

  - name: quire-upkeep
    rules:
      - alert: QuireCertificateEnds
        expr: min by (cluster, node) (quire_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.node }} expires in {{ $value | humanizeDuration }}."
      - alert: QuireTaskFailed
        expr: increase(quire_tasks_total{outcome="failed"}[10m]) > 0
        labels: {severity: info}
        annotations:
          summary: "A task failed on {{ $labels.instance }}. See its log under Datacenter → Tasks."
      - alert: QuireStorageUnreachable
        expr: quire_storage_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Storage {{ $labels.storage }} is unavailable on {{ $labels.instance }}."
      - alert: QuireStorageAlmostFull
        expr: quire_storage_used_bytes / quire_storage_size_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Storage {{ $labels.storage }} on {{ $labels.instance }} is {{ $value | humanizePercentage }} full."
      - alert: QuireVersionsDiffer
        expr: count by (cluster) (count by (cluster, version) (quire_node_info)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The nodes run {{ $value }} different versions of Quire. Finish the upgrade."
      - alert: QuireAlert  # conditions that only the node can evaluate
        expr: quire_alerts{kind=~"disk|configuration|witness-gone|storage-health|ceph-health"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has an active {{ $labels.kind }} alert. See Datacenter → Alerts."
