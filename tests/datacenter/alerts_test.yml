# What sets off each rule of datacenter/metrics/alerts.yml, and what does not: promtool test rules alerts_test.yml.
# A cluster is the scrape configuration's label; alpha, beta and gamma are nodes of the cluster "office".
rule_files: [../../datacenter/metrics/alerts.yml]
evaluation_interval: 30s

tests:
  - name: a node dies, and the cluster goes on with as many votes as it needs
    interval: 30s
    input_series:
      - {series: 'quire_quorate{cluster="office", instance="alpha"}', values: '1x40'}
      - {series: 'quire_quorate{cluster="office", instance="beta"}', values: '1x40'}
      - {series: 'quire_votes{cluster="office", instance="alpha"}', values: '3 3 2x38'}
      - {series: 'quire_votes_needed{cluster="office", instance="alpha"}', values: '2x40'}
      - {series: 'quire_votes_expected{cluster="office", instance="alpha"}', values: '3x40'}
      - {series: 'quire_node_online{cluster="office", instance="alpha", node="alpha"}', values: '1x40'}
      - {series: 'quire_node_online{cluster="office", instance="alpha", node="gamma"}', values: '1 1 0x38'}
      - {series: 'quire_node_online{cluster="office", instance="gamma", node="gamma"}', values: '1 1 stale'}
      - {series: 'quire_link_up{cluster="office", instance="alpha", link="0", peer="gamma"}', values: '1 1 0x38'}
      - {series: 'up{job="quire", cluster="office", instance="gamma"}', values: '1 1 0x38'}
      - {series: 'up{job="quire", cluster="office", instance="alpha"}', values: '1x40'}
    alert_rule_test:
      - {alertname: QuireNodeOffline, eval_time: 1m}
      - alertname: QuireNodeOffline
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: office, node: gamma}
            exp_annotations: {summary: "Node gamma is offline."}
      - alertname: QuireQuorumAtRisk
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, cluster: office}
            exp_annotations:
              summary: "Only 2 votes are left. The cluster will lose quorum if another node fails."
      - alertname: QuireNodeNotScraped
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: quire, cluster: office, instance: gamma}
            exp_annotations: {summary: "gamma cannot be scraped. See the Targets page in Prometheus."}
      - {alertname: QuireQuorumLost, eval_time: 10m}
      - {alertname: QuireLinkDown, eval_time: 10m}  # the node is gone, which says it all

  - name: one of two clusters is cut off from its other nodes
    interval: 30s
    input_series:
      - {series: 'quire_quorate{cluster="office", instance="alpha"}', values: '0x20'}
      - {series: 'quire_quorate{cluster="shop", instance="alpha"}', values: '1x20'}
      - {series: 'quire_store_writable{cluster="office", instance="alpha"}', values: '0x20'}
      - {series: 'quire_node_online{cluster="office", instance="alpha", node="beta"}', values: '0x20'}
      - {series: 'quire_node_online{cluster="office", instance="beta", node="beta"}', values: '1x20'}
      - {series: 'quire_node_online{cluster="shop", instance="alpha", node="beta"}', values: '1x20'}
    alert_rule_test:
      - alertname: QuireQuorumLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, cluster: office, instance: alpha}
            exp_annotations: {summary: "alpha has lost quorum. Its configuration is read-only."}
      - {alertname: QuireStoreReadOnly, eval_time: 5m}  # as every node without quorum
      - {alertname: QuireNodeOffline, eval_time: 5m}  # beta sees itself

  - name: all is well
    interval: 30s
    input_series:
      - {series: 'quire_votes{instance="alpha"}', values: '2x100'}
      - {series: 'quire_votes_needed{instance="alpha"}', values: '2x100'}
      - {series: 'quire_votes_expected{instance="alpha"}', values: '2x100'}
      - {series: 'quire_store_writable{instance="alpha"}', values: '1x100'}
      - {series: 'quire_store_lagging_nodes{instance="alpha"}', values: '0x100'}
      - {series: 'quire_store_scrub_findings{instance="alpha"}', values: '0x100'}
      - {series: 'quire_link_flaps_total{instance="alpha", link="0", peer="beta"}', values: '7x100'}
      - {series: 'quire_tasks_total{instance="alpha", outcome="failed"}', values: '7x100'}
      - {series: 'quire_tasks_total{instance="alpha", outcome="ok"}', values: '0+1x100'}
      - {series: 'quire_alerts{instance="alpha", kind="task-failed"}', values: '1x100'}
    alert_rule_test:
      - {alertname: QuireQuorumAtRisk, eval_time: 30m}
      - {alertname: QuireStoreReadOnly, eval_time: 30m}
      - {alertname: QuireStoreLagging, eval_time: 30m}
      - {alertname: QuireStoreDamaged, eval_time: 30m}
      - {alertname: QuireLinkUnsteady, eval_time: 30m}
      - {alertname: QuireTaskFailed, eval_time: 30m}
      - {alertname: QuireAlert, eval_time: 30m}

  - name: links
    interval: 30s
    input_series:
      - {series: 'quire_node_online{instance="alpha", node="beta"}', values: '1x60'}
      - {series: 'quire_link_up{instance="alpha", link="1", peer="beta"}', values: '0x60'}
      - {series: 'quire_link_up{instance="alpha", link="0", peer="beta"}', values: '1x60'}
      - {series: 'quire_link_flaps_total{instance="alpha", link="0", peer="beta"}', values: '0+1x60'}
      - {series: 'quire_link_latency_seconds{instance="alpha", link="0", peer="beta"}', values: '0.05x60'}
      - {series: 'quire_link_latency_seconds{instance="alpha", link="1", peer="beta"}', values: '0.0004x60'}
    alert_rule_test:
      - alertname: QuireLinkDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha, link: "1", peer: beta}
            exp_annotations: {summary: "Link 1 from alpha to beta is down. Another link is still up."}
      - alertname: QuireLinkUnsteady
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha, link: "0", peer: beta}
            exp_annotations: {summary: "Link 0 from alpha to beta is flapping."}
      - alertname: QuireLinkSlow
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha, link: "0", peer: beta}
            exp_annotations:
              summary: "High latency on link 0 from alpha to beta (50ms) slows down configuration changes."

  - name: the clock of one node, which sees all the others' as wrong
    interval: 30s
    input_series:
      - {series: 'quire_node_clock_offset_seconds{instance="alpha", node="alpha"}', values: '0x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="alpha", node="beta"}', values: '0x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="alpha", node="gamma"}', values: '-60x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="beta", node="alpha"}', values: '0x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="beta", node="beta"}', values: '0x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="beta", node="gamma"}', values: '-60x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="gamma", node="alpha"}', values: '60x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="gamma", node="beta"}', values: '60x20'}
      - {series: 'quire_node_clock_offset_seconds{instance="gamma", node="gamma"}', values: '0x20'}
    alert_rule_test:
      - alertname: QuireClockApart
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, node: gamma}
            exp_annotations: {summary: "The clock of gamma is off by 60 s. Check its time synchronization."}

  - name: the store
    interval: 30s
    input_series:
      - {series: 'quire_quorate{instance="alpha"}', values: '1x20'}
      - {series: 'quire_store_writable{instance="alpha"}', values: '0x20'}
      - {series: 'quire_store_lagging_nodes{instance="alpha"}', values: '1x20'}
      - {series: 'quire_store_lagging_nodes{instance="beta"}', values: '1x20'}
      - {series: 'quire_store_scrub_findings{instance="beta"}', values: '2x20'}
      - {series: 'quire_store_size_bytes{instance="alpha"}', values: '90x20'}
      - {series: 'quire_store_size_limit_bytes{instance="alpha"}', values: '100x20'}
    alert_rule_test:
      - alertname: QuireStoreReadOnly
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: alpha}
            exp_annotations: {summary: "alpha has quorum but is read-only. Its web UI shows the reason."}
      - alertname: QuireStoreLagging
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Nodes lagging behind on configuration changes: 1. See Datacenter → Cluster."
      - alertname: QuireStoreDamaged
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: beta}
            exp_annotations: {summary: "The configuration store on beta is damaged (scrub errors: 2)."}
      - alertname: QuireStoreAlmostFull
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha}
            exp_annotations: {summary: "The configuration store is 90% full."}

  - name: upkeep
    interval: 1m
    input_series:
      - {series: 'quire_certificate_expiry_timestamp_seconds{instance="alpha", node="beta"}', values: '864000x1500'}
      - {series: 'quire_certificate_expiry_timestamp_seconds{instance="beta", node="beta"}', values: '864000x1500'}
      - {series: 'quire_certificate_expiry_timestamp_seconds{instance="beta", node="alpha"}', values: '86400000x1500'}
      - {series: 'quire_tasks_total{instance="alpha", outcome="failed"}', values: '0x5 1x1500'}
      - {series: 'quire_storage_up{instance="alpha", storage="nfs"}', values: '0x1500'}
      - {series: 'quire_storage_size_bytes{instance="alpha", storage="local"}', values: '100x1500'}
      - {series: 'quire_storage_used_bytes{instance="alpha", storage="local"}', values: '95x1500'}
      - {series: 'quire_node_info{instance="alpha", node="alpha", version="0.2.0"}', values: '1x1500'}
      - {series: 'quire_node_info{instance="alpha", node="beta", version="0.1.0"}', values: '1x1500'}
      - {series: 'quire_alerts{instance="alpha", kind="witness-gone"}', values: '1x1500'}
    alert_rule_test:
      - alertname: QuireCertificateEnds
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, node: beta}
            exp_annotations: {summary: "The certificate of beta expires in 9d 23h 50m 0s."}
      - alertname: QuireTaskFailed
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: info, instance: alpha, outcome: failed}
            exp_annotations: {summary: "A task failed on alpha. See its log under Datacenter → Tasks."}
      - {alertname: QuireTaskFailed, eval_time: 30m}
      - alertname: QuireStorageUnreachable
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha, storage: nfs}
            exp_annotations: {summary: "Storage nfs is unavailable on alpha."}
      - alertname: QuireStorageAlmostFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha, storage: local}
            exp_annotations: {summary: "Storage local on alpha is 95% full."}
      - {alertname: QuireVersionsDiffer, eval_time: 2h}  # an upgrade takes its time
      - alertname: QuireVersionsDiffer
        eval_time: 1d1h
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations: {summary: "The nodes run 2 different versions of Quire. Finish the upgrade."}
      - alertname: QuireAlert
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, instance: alpha, kind: witness-gone}
            exp_annotations: {summary: "alpha has an active witness-gone alert. See Datacenter → Alerts."}
