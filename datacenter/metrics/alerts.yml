# Rules for Prometheus about what /metrics of each node tells; docs/tasks/metrics.md says how they are used. An expression
# keeps the label `cluster` that a scrape configuration gives, so that one Prometheus can watch several clusters.
# Tested by tests/datacenter/alerts_test.yml.
groups:
  - name: quire-quorum
    rules:
      - alert: QuireQuorumLost
        expr: quire_quorate == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum: its configuration is read-only."
      - alert: QuireQuorumAtRisk
        expr: max by (cluster) (quire_votes == quire_votes_needed < quire_votes_expected)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }} votes are left, as many as quorum takes: the next node that fails stops the cluster."
      - alert: QuireNodeOffline
        expr: max by (cluster, node) (quire_node_online) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No other node sees {{ $labels.node }}."
      - alert: QuireNodeNotScraped
        expr: up{job="quire"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} tells no metrics: Prometheus's page of targets says why."

  - name: quire-links
    rules:
      - alert: QuireLinkDown
        expr: >-
          quire_link_up == 0
          and on (cluster, instance, peer) label_replace(quire_node_online == 1, "peer", "$1", "node", "(.*)")
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} is down; another one carries on."
      - alert: QuireLinkUnsteady
        expr: increase(quire_link_flaps_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} goes down again and again."
      - alert: QuireLinkSlow
        expr: quire_link_latency_seconds > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            A round trip on link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} takes
            {{ $value | humanizeDuration }}; each change of the configuration waits for it.
      - alert: QuireClockApart
        expr: quantile by (cluster, node) (0.5, abs(quire_node_clock_offset_seconds)) >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.node }} is {{ $value }} s away from the others': sign-ins and logs suffer."

  - name: quire-store
    rules:
      - alert: QuireStoreReadOnly
        expr: quire_store_writable == 0 unless on (cluster, instance) quire_quorate == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has quorum and cannot change its configuration: its pages say why."
      - alert: QuireStoreLagging
        expr: max by (cluster) (quire_store_lagging_nodes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Nodes that do not keep up with what the others write: {{ $value }}. The page of the cluster names them."
      - alert: QuireStoreDamaged
        expr: quire_store_scrub_findings > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} read its copy of the configuration again and found {{ $value }} faults."
      - alert: QuireStoreAlmostFull
        expr: quire_store_size_bytes / quire_store_size_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The configuration fills {{ $value | humanizePercentage }} of what it may hold."

  - name: quire-upkeep
    rules:
      - alert: QuireCertificateEnds
        expr: min by (cluster, node) (quire_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.node }} ends in {{ $value | humanizeDuration }}."
      - alert: QuireTaskFailed
        expr: increase(quire_tasks_total{outcome="failed"}[10m]) > 0
        labels: {severity: info}
        annotations:
          summary: "A task failed on {{ $labels.instance }}; Datacenter → Tasks has its log."
      - alert: QuireStorageUnreachable
        expr: quire_storage_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach the storage {{ $labels.storage }}."
      - alert: QuireStorageAlmostFull
        expr: quire_storage_used_bytes / quire_storage_size_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The storage {{ $labels.storage }} of {{ $labels.instance }} is full to {{ $value | humanizePercentage }}."
      - alert: QuireVersionsDiffer
        expr: count by (cluster) (count by (cluster, version) (quire_node_info)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The nodes run {{ $value }} versions of Quire: an upgrade was begun and not finished."
      - alert: QuireAlert  # what only the node itself can judge
        expr: quire_alerts{kind=~"disk|configuration|witness-gone"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} raises the alert {{ $labels.kind }}; Datacenter → Alerts has its sentence."
