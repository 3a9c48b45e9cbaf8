# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'three nodes are restarted one after the other'
    interval: 1m
    input_series:
      - {series: 'netsy_node_epoch{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x10 2x5 3x5 4x60'}
      - {series: 'netsy_node_epoch{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '1x10 2x5 3x5 4x60'}
    alert_rule_test:
      - {eval_time: 60m, alertname: NetsyElectionsFrequent, exp_alerts: []}
  - name: 'a new epoch every 5 minutes'
    interval: 1m
    input_series:
      - {series: 'netsy_node_epoch{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x5 2x5 3x5 4x5 5x5 6x5 7x5 8x5 9x5'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyElectionsFrequent, exp_alerts: []}
      - eval_time: 45m
        alertname: NetsyElectionsFrequent
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'The Netsy Primary is changing frequently'
              description: 'Netsy prod (storage/prod-netsy): the epoch changed 7 times in the last hour. Each change interrupts writes for a second or more.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyelectionsfrequent'
  - name: 'attempts fail, twice a second'
    interval: 1m
    input_series:
      - {series: 'netsy_elector_elections_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1", result="failed"}', values: '0x5 0+120x20'}
      - {series: 'netsy_elector_elections_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1", result="elected"}', values: '1x25'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyElectionsFailing, exp_alerts: []}
      - {eval_time: 7m, alertname: NetsyElectionsFailing, exp_alerts: []}
      - eval_time: 12m
        alertname: NetsyElectionsFailing
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy elections are failing'
              description: 'Netsy prod (storage/prod-netsy): 600 election attempts failed in the last 5 minutes. Check the elector''s log for the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyelectionsfailing'
  - name: 'a few fail, and one succeeds'
    interval: 1m
    input_series:
      - {series: 'netsy_elector_elections_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1", result="failed"}', values: '0x5 1 2 3 3x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyElectionsFailing, exp_alerts: []}
