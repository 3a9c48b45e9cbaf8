# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'watches hold back a compaction: since=600 s, until 40 min'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_compaction_blocked_since_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x9 600x30 0x10'}
    alert_rule_test:
      - {eval_time: 30m, alertname: NetsyHistoryNotCompacted, exp_alerts: []}
      - {eval_time: 43m, alertname: NetsyHistoryNotCompacted, exp_alerts: []}
      - {eval_time: 47m, alertname: NetsyHistoryNotCompacted, exp_alerts: []}
  - name: 'watches hold back a compaction for a long time'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_compaction_blocked_since_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x9 600x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyHistoryNotCompacted, exp_alerts: []}
      - {eval_time: 43m, alertname: NetsyHistoryNotCompacted, exp_alerts: []}
      - eval_time: 50m
        alertname: NetsyHistoryNotCompacted
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy history is not being compacted'
              description: 'Netsy prod (storage/prod-netsy): history compaction has been blocked by watches for more than 30 minutes, or has failed more than 3 times in an hour. Disk usage on the nodes will grow until it succeeds.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyhistorynotcompacted'
  - name: 'compactions fail'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_compactions_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", result="failed"}', values: '0+1x60'}
      - {series: 'netsy_primary_compactions_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2", result="done"}', values: '0+1x60'}
    alert_rule_test:
      - eval_time: 50m
        alertname: NetsyHistoryNotCompacted
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy history is not being compacted'
              description: 'Netsy prod (storage/prod-netsy): history compaction has been blocked by watches for more than 30 minutes, or has failed more than 3 times in an hour. Disk usage on the nodes will grow until it succeeds.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyhistorynotcompacted'
  - name: 'compactions are made'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_compactions_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", result="done"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 50m, alertname: NetsyHistoryNotCompacted, exp_alerts: []}
  - name: 'one pass fails, and later each'
    interval: 1m
    input_series:
      - {series: 'netsy_compactor_passes_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="compactor-1", result="failed"}', values: '0x10 1x60 1 1 1 1 1 1 1 1 1 2 2 2 2 2 2 2 2 2 3 3 3 3 3 3 3 3 3 4x20'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyCompactorFailing, exp_alerts: []}
      - eval_time: 110m
        alertname: NetsyCompactorFailing
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'The Netsy compactor is failing'
              description: 'Netsy prod (storage/prod-netsy): 3 compactor passes failed in the last hour. Check the compactor''s log for the object and the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycompactorfailing'
  - name: 'the compactor is busy elsewhere'
    interval: 1m
    input_series:
      - {series: 'netsy_compactor_passes_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="compactor-1", result="busy"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 50m, alertname: NetsyCompactorFailing, exp_alerts: []}
  - name: 'a snapshot is damaged, until two intact ones supersede it'
    interval: 1m
    input_series:
      - {series: 'netsy_compactor_snapshots_corrupt{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="compactor-1"}', values: '0x5 1x5 0x5'}
      - {series: 'netsy_compactor_chunks_damaged{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="compactor-1"}', values: '0x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyObjectsDamaged, exp_alerts: []}
      - eval_time: 8m
        alertname: NetsyObjectsDamaged
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The Netsy bucket contains damaged objects'
              description: 'Netsy prod (storage/prod-netsy): the bucket contains corrupt snapshots or chunks. Run netsyctl bucket verify and restore the affected objects. Do not wipe any node until then.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectsdamaged'
      - {eval_time: 15m, alertname: NetsyObjectsDamaged, exp_alerts: []}
  - name: 'a chunk is damaged'
    interval: 1m
    input_series:
      - {series: 'netsy_compactor_chunks_damaged{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="compactor-1"}', values: '0x5 1x5'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyObjectsDamaged, exp_alerts: []}
      - eval_time: 8m
        alertname: NetsyObjectsDamaged
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The Netsy bucket contains damaged objects'
              description: 'Netsy prod (storage/prod-netsy): the bucket contains corrupt snapshots or chunks. Run netsyctl bucket verify and restore the affected objects. Do not wipe any node until then.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectsdamaged'
  - name: 'a node meets a damaged snapshot'
    interval: 1m
    input_series:
      - {series: 'netsy_loading_damaged_snapshots_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x5 1x5'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyObjectsDamaged, exp_alerts: []}
      - eval_time: 8m
        alertname: NetsyObjectsDamaged
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The Netsy bucket contains damaged objects'
              description: 'Netsy prod (storage/prod-netsy): the bucket contains corrupt snapshots or chunks. Run netsyctl bucket verify and restore the affected objects. Do not wipe any node until then.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectsdamaged'
