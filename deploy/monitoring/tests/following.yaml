# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'one follower writes, and another is cut off'
    interval: 1m
    input_series:
      - {series: 'up{job="netsy-follower", instance="cp-1"}', values: '1x200'}
      - {series: 'up{job="netsy-follower", instance="cp-2"}', values: '1x200'}
      - {series: 'netsy_follower_lag_seconds{job="netsy-follower", instance="cp-1"}', values: '4x200'}
      - {series: 'netsy_follower_lag_seconds{job="netsy-follower", instance="cp-2"}', values: '0+60x200'}
      - {series: 'netsy_compactor_last_success_timestamp_seconds{job="netsy-follower", instance="cp-1"}', values: '0+60x200'}
      - {series: 'netsy_compactor_last_success_timestamp_seconds{job="netsy-follower", instance="cp-2"}', values: '0x200'}
    alert_rule_test:
      - {eval_time: 200m, alertname: NetsyEtcdBackupLagging, exp_alerts: []}
      - {eval_time: 200m, alertname: NetsyNoPrimary, exp_alerts: []}
      - {eval_time: 200m, alertname: NetsyNoElector, exp_alerts: []}
      - {eval_time: 200m, alertname: NetsySnapshotTooOld, exp_alerts: []}
  - name: 'etcd is restored'
    interval: 1m
    input_series:
      - {series: 'netsy_follower_lag_seconds{job="netsy-follower", instance="cp-1"}', values: '4x10 64+60x10'}
      - {series: 'netsy_follower_stopped{job="netsy-follower", instance="cp-1"}', values: '0x10 1x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyEtcdBackupStopped, exp_alerts: []}
      - eval_time: 11m
        alertname: NetsyEtcdBackupStopped
        exp_alerts:
          - exp_labels: {job: netsy-follower, severity: warning}
            exp_annotations:
              summary: Netsy's backup of etcd has stopped
              description: 'Netsy (netsy-follower): etcd contradicts the bucket, probably because it was restored. Nothing is copied until you follow it into a new prefix.'
              runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackupstopped
      - {eval_time: 13m, alertname: NetsyEtcdBackupLagging, exp_alerts: []}
      - eval_time: 14m
        alertname: NetsyEtcdBackupLagging
        exp_alerts:
          - exp_labels: {job: netsy-follower, severity: warning}
            exp_annotations:
              summary: Netsy's backup of etcd is lagging
              description: 'Netsy (netsy-follower): the bucket was last up to date 4m 4s ago. Later writes would be lost with etcd, and those that etcd compacts meanwhile become a gap in the history.'
              runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackuplagging
  - name: 'netsy_follower_damaged stays set'
    interval: 1m
    input_series:
      - {series: 'netsy_follower_damaged{job="netsy-follower", instance="cp-1"}', values: '0 1x60'}
      - {series: 'netsy_follower_damaged{job="netsy-follower", instance="cp-2"}', values: '0x61'}
    alert_rule_test:
      - {eval_time: 2m, alertname: NetsyEtcdBackupDamaged, exp_alerts: []}
      - eval_time: 3m
        alertname: NetsyEtcdBackupDamaged
        exp_alerts:
          - exp_labels: {job: netsy-follower, severity: warning}
            exp_annotations:
              summary: Netsy's backup of etcd can't be restored
              description: 'Netsy (netsy-follower): objects are missing or damaged, and the follower has not replaced them yet.'
              runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackupdamaged
  - name: 'netsy_follower_upkeep_failing stays set'
    interval: 1m
    input_series:
      - {series: 'netsy_follower_upkeep_failing{job="netsy-follower", instance="cp-1"}', values: '0 1x60'}
      - {series: 'netsy_follower_upkeep_failing{job="netsy-follower", instance="cp-2"}', values: '0x61'}
    alert_rule_test:
      - {eval_time: 30m, alertname: NetsyEtcdBackupUpkeepFailing, exp_alerts: []}
      - eval_time: 31m
        alertname: NetsyEtcdBackupUpkeepFailing
        exp_alerts:
          - exp_labels: {job: netsy-follower, severity: warning}
            exp_annotations:
              summary: The upkeep of Netsy's backup of etcd is failing
              description: 'Netsy (netsy-follower): writes are still copied, but the bucket is not checked or compacted, or has old users.'
              runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackupupkeepfailing
