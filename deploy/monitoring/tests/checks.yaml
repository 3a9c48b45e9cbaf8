# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'The bucket of Netsy cannot be restored'
    interval: 1m
    input_series:
      - {series: 'netsy_bucket_unrestorable{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x10 1x30'}
    alert_rule_test:
      - {eval_time: 15m, alertname: NetsyBucketUnrestorable, exp_alerts: []}
      - eval_time: 25m
        alertname: NetsyBucketUnrestorable
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The Netsy bucket cannot be restored'
              description: 'Netsy prod (storage/prod-netsy): objects are missing or damaged, and the nodes have not repaired them. Preserve every node''s disk, and run netsyctl status.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybucketunrestorable'
  - name: 'The second bucket of Netsy cannot be restored'
    interval: 1m
    input_series:
      - {series: 'netsy_backup_unrestorable{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x10 1x120'}
    alert_rule_test:
      - {eval_time: 70m, alertname: NetsyBackupUnrestorable, exp_alerts: []}
      - eval_time: 110m
        alertname: NetsyBackupUnrestorable
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy''s second bucket cannot be restored'
              description: 'Netsy prod (storage/prod-netsy): objects in the second bucket are missing or damaged, and copying them again has not repaired it.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybackupunrestorable'
  - name: 'The bucket of Netsy is not being checked'
    interval: 1m
    input_series:
      - {series: 'netsy_bucket_check_failures_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0+1x520'}
    alert_rule_test:
      - {eval_time: 300m, alertname: NetsyBucketUnchecked, exp_alerts: []}
      - eval_time: 500m
        alertname: NetsyBucketUnchecked
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'The Netsy bucket is not being checked'
              description: 'Netsy prod (storage/prod-netsy): bucket checks keep failing, so damage may go undetected. See the bucket_check_failed event for the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybucketunchecked'
  - name: 'A lifecycle rule endangers the objects of Netsy'
    interval: 1m
    input_series:
      - {series: 'netsy_objectstore_hazard{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", bucket="first", kind="expiry"}', values: '0x20 1x30'}
      - {series: 'netsy_job_hazard{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", bucket="second", kind="expiry"}', values: '0x20 1x30'}
    alert_rule_test:
      - {eval_time: 22m, alertname: NetsyLifecycleRule, exp_alerts: []}
      - eval_time: 40m
        alertname: NetsyLifecycleRule
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, bucket: first, severity: warning}
            exp_annotations:
              summary: 'A lifecycle rule endangers the objects of Netsy'
              description: 'Netsy prod (storage/prod-netsy): needed objects of the first bucket will be deleted, or are archived. Run netsyctl status.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylifecyclerule'
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, bucket: second, severity: warning}
            exp_annotations:
              summary: 'A lifecycle rule endangers the objects of Netsy'
              description: 'Netsy prod (storage/prod-netsy): needed objects of the second bucket will be deleted, or are archived. Run netsyctl status.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylifecyclerule'
  - name: 'Netsy cannot renew its credentials'
    interval: 1m
    input_series:
      - {series: 'netsy_objectstore_hazard{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", bucket="first", kind="credentials"}', values: '0x20 1x30'}
      - {series: 'netsy_job_hazard{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", bucket="second", kind="credentials"}', values: '0x20 1x30'}
    alert_rule_test:
      - {eval_time: 22m, alertname: NetsyCredentialsNotRenewed, exp_alerts: []}
      - eval_time: 40m
        alertname: NetsyCredentialsNotRenewed
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, bucket: first, severity: warning}
            exp_annotations:
              summary: 'Netsy cannot renew its credentials'
              description: 'Netsy prod (storage/prod-netsy): requests to the first bucket will fail when the credentials expire. Run netsyctl status for the process, the cause and the time left.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycredentialsnotrenewed'
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, bucket: second, severity: warning}
            exp_annotations:
              summary: 'Netsy cannot renew its credentials'
              description: 'Netsy prod (storage/prod-netsy): requests to the second bucket will fail when the credentials expire. Run netsyctl status for the process, the cause and the time left.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycredentialsnotrenewed'
