# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'a rolling restart with a key takes half an hour'
    interval: 1m
    input_series:
      - {series: 'netsy_keyring_pending{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x30 0x60'}
    alert_rule_test:
      - {eval_time: 29m, alertname: NetsyEncryptionPending, exp_alerts: []}
      - {eval_time: 90m, alertname: NetsyEncryptionPending, exp_alerts: []}
  - name: 'one process never gets the key'
    interval: 1m
    input_series:
      - {series: 'netsy_keyring_pending{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x70'}
      - {series: 'netsy_keyring_pending{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '1x70'}
    alert_rule_test:
      - eval_time: 65m
        alertname: NetsyEncryptionPending
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy has a master key but is not encrypting'
              description: 'Netsy prod (storage/prod-netsy): new files in the bucket are still unencrypted after an hour. netsyctl status shows which process lacks the key.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyencryptionpending'
  - name: 'the keyring is deleted once, and later replaced by another'
    interval: 1m
    input_series:
      - {series: 'netsy_keyring_restored_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x10 1x120'}
      - {series: 'netsy_keyring_fault{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x100 1x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyKeyringChanged, exp_alerts: []}
      - eval_time: 15m
        alertname: NetsyKeyringChanged
        exp_alerts: &changed
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The Netsy keyring changed unexpectedly'
              description: 'Netsy prod (storage/prod-netsy): keyring.json in the bucket was deleted, damaged or replaced. Running processes still have their keys. Do not restart any process or wipe any node until netsyctl status reports no problems.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsykeyringchanged'
      - {eval_time: 90m, alertname: NetsyKeyringChanged, exp_alerts: []}
      - {eval_time: 110m, alertname: NetsyKeyringChanged, exp_alerts: *changed}
