# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 10m
tests:
  - name: 'the compactor succeeds at first, and then not any more'
    interval: 10m
    input_series:
      - {series: 'netsy_compactor_last_success_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="compactor-1"}', values: '0+600x6 3600x30'}
    alert_rule_test:
      - {eval_time: 150m, alertname: NetsySnapshotTooOld, exp_alerts: []}
      - {eval_time: 230m, alertname: NetsySnapshotTooOld, exp_alerts: []}
      - eval_time: 250m
        alertname: NetsySnapshotTooOld
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy has no recent snapshot'
              description: 'Netsy prod (storage/prod-netsy): no compactor pass has succeeded for 2 hours, the newest snapshot is more than a day and a million revisions old, or no snapshot exists. New nodes take increasingly long to load, and no bucket space is reclaimed.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsysnapshottooold'
  - name: 'no compactor is scraped, and the snapshot gets old: a million revisions are passed after a day and a half'
    interval: 10m
    input_series:
      - {series: 'netsy_node_revision{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0+5000x260'}
      - {series: 'netsy_primary_snapshot_revision{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '100x260'}
      - {series: 'netsy_primary_snapshot_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '3600x260'}
    alert_rule_test:
      - {eval_time: 30h, alertname: NetsySnapshotTooOld, exp_alerts: []}
      - eval_time: 40h
        alertname: NetsySnapshotTooOld
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy has no recent snapshot'
              description: 'Netsy prod (storage/prod-netsy): no compactor pass has succeeded for 2 hours, the newest snapshot is more than a day and a million revisions old, or no snapshot exists. New nodes take increasingly long to load, and no bucket space is reclaimed.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsysnapshottooold'
  - name: 'an old snapshot, and little since'
    interval: 10m
    input_series:
      - {series: 'netsy_node_revision{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '5000x260'}
      - {series: 'netsy_primary_snapshot_revision{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '100x260'}
      - {series: 'netsy_primary_snapshot_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '3600x260'}
    alert_rule_test:
      - {eval_time: 40h, alertname: NetsySnapshotTooOld, exp_alerts: []}
  - name: 'there was never a snapshot'
    interval: 10m
    input_series:
      - {series: 'netsy_node_revision{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0+5000x260'}
    alert_rule_test:
      - {eval_time: 30h, alertname: NetsySnapshotTooOld, exp_alerts: []}
      - eval_time: 40h
        alertname: NetsySnapshotTooOld
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy has no recent snapshot'
              description: 'Netsy prod (storage/prod-netsy): no compactor pass has succeeded for 2 hours, the newest snapshot is more than a day and a million revisions old, or no snapshot exists. New nodes take increasingly long to load, and no bucket space is reclaimed.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsysnapshottooold'
