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
              summary: 'The second bucket of Netsy is behind'
              description: 'Netsy prod (storage/prod-netsy): the copy in the second bucket has not been complete for 10m 12s. Writes since then would be lost with the cluster''s bucket and nodes.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybackuplagging'
  - name: 'one of two copiers is stuck'
    interval: 1m
    input_series:
      - {series: 'netsy_backup_lag_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '12x30'}
      - {series: 'netsy_backup_lag_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0+60x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: NetsyBackupLagging, exp_alerts: []}
  - name: 'snapshots fail to be copied, once and then for good'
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
              summary: 'The second bucket of Netsy is not kept in order'
              description: 'Netsy prod (storage/prod-netsy): the copier has failed at the stage "archive" for two hours. The copy stays sound, but lacks snapshots or pins, or grows. The copier''s log names the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybackupfailing'
