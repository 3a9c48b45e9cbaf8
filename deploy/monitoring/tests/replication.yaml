# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'one of two followers is missing for 3 minutes, and later for a long time'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_followers_healthy{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '2x4 1x3 2x5 1x20'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '3x40'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '3x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: NetsyFollowerMissing, exp_alerts: []}
      - {eval_time: 15m, alertname: NetsyFollowerMissing, exp_alerts: []}
      - eval_time: 22m
        alertname: NetsyFollowerMissing
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'A Netsy node is not following the Primary'
              description: 'Netsy prod (storage/prod-netsy): the Primary has fewer healthy followers (1) than there are other registered nodes.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyfollowermissing'
  - name: 'a node alone has no followers'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_followers_healthy{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x20'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: NetsyFollowerMissing, exp_alerts: []}
  - name: 'node-2 lags under load, node-3 forever'
    interval: 1m
    input_series:
      - {series: 'netsy_replica_lag_revisions{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x5 9000x3 0x20'}
      - {series: 'netsy_replica_lag_revisions{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-3"}', values: '0+1000x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyReplicationLag, exp_alerts: []}
      - {eval_time: 8m, alertname: NetsyReplicationLag, exp_alerts: []}
      - eval_time: 15m
        alertname: NetsyReplicationLag
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-3}
            exp_annotations:
              summary: 'Netsy node node-3 is lagging'
              description: 'Netsy prod (storage/prod-netsy): node-3 is 15k revisions behind the Primary. Its serializable reads and watches lag by the same amount.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyreplicationlag'
  - name: 'a follower becomes slow'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_follower_receipt_age_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0.25x10 1.4x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyReceiptsOld, exp_alerts: []}
      - {eval_time: 16m, alertname: NetsyReceiptsOld, exp_alerts: []}
      - eval_time: 25m
        alertname: NetsyReceiptsOld
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'A Netsy follower is slow to acknowledge writes'
              description: 'Netsy prod (storage/prod-netsy): the time since the slowest follower''s last acknowledgement averaged 1.4s over 5 minutes. If it exceeds replication.quorum_timeout, writes fall back to object storage. (Raise this threshold if heartbeat_interval is above 1 s.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyreceiptsold'
