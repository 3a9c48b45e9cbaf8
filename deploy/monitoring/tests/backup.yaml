# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'the log is idle for an hour, and then the copier is stuck'
    interval: 1m
    input_series:
      - {series: 'netsy_backup_lag_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="backup-1"}', values: '12x60 72+60x30'}
    alert_rule_test:
      - {eval_time: 60m, alertname: NetsyBackupLagging, exp_alerts: []}
      - {eval_time: 64m, alertname: NetsyBackupLagging, exp_alerts: []}
      - eval_time: 70m
        alertname: NetsyBackupLagging
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy''s second bucket is lagging'
              description: 'Netsy prod (storage/prod-netsy): the second bucket was last up to date 10m 12s ago. Later writes would be lost if the cluster''s bucket and nodes were destroyed.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybackuplagging'
  - name: 'one of two copiers is stuck'
    interval: 1m
    input_series:
      - {series: 'netsy_backup_lag_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '12x30'}
      - {series: 'netsy_backup_lag_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0+60x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: NetsyBackupLagging, exp_alerts: []}
  - name: 'snapshots fail to be copied, once and then permanently'
    interval: 1m
    input_series:
      - {series: 'netsy_backup_failures_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="backup-1", stage="archive"}', values: '0x10 1x290 2+1x200'}
    alert_rule_test:
      - {eval_time: 60m, alertname: NetsyBackupFailing, exp_alerts: []}
      - {eval_time: 290m, alertname: NetsyBackupFailing, exp_alerts: []}
      - eval_time: 480m
        alertname: NetsyBackupFailing
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, stage: archive, severity: warning}
            exp_annotations:
              summary: 'Maintenance of Netsy''s second bucket is failing'
              description: 'Netsy prod (storage/prod-netsy): the copier''s "archive" stage has been failing for 2 hours. The backup is still valid, but may lack snapshots or pins, or keep growing. Check the copier''s log for the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybackupfailing'
