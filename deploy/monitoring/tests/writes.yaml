# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'half of the commits takes a second or two'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="0.064"}', values: '0+30x40'}
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="1.024"}', values: '0+30x40'}
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="2.048"}', values: '0+60x40'}
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="+Inf"}', values: '0+60x40'}
    alert_rule_test:
      - {eval_time: 8m, alertname: NetsyWritesSlow, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyWritesSlow
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Writes to Netsy are slow'
              description: 'Netsy prod (storage/prod-netsy): p99 commit latency is 2.028s.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywritesslow'
  - name: 'commits are quick'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="0.064"}', values: '0+60x40'}
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="1.024"}', values: '0+60x40'}
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="2.048"}', values: '0+60x40'}
      - {series: 'netsy_primary_commit_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", path="quorum", le="+Inf"}', values: '0+60x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyWritesSlow, exp_alerts: []}
  - name: 'no space, for a while'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_refused_writes_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", reason="no_space"}', values: '0x5 0+30x5 150x20'}
      - {series: 'netsy_primary_refused_writes_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", reason="queue_full"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyWritesRefused, exp_alerts: []}
      - {eval_time: 7m, alertname: NetsyWritesRefused, exp_alerts: []}
      - eval_time: 9m
        alertname: NetsyWritesRefused
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, reason: no_space}
            exp_annotations:
              summary: 'Netsy is rejecting writes'
              description: 'Netsy prod (storage/prod-netsy): the Primary is rejecting 0.3 writes per second (no_space). no_space: the upload backlog is full. queue_full: writes are arriving faster than they can be committed. quota: the data has reached quota_mb.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywritesrefused'
      - {eval_time: 25m, alertname: NetsyWritesRefused, exp_alerts: []}
  - name: 'the quota is reached, step by step'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quota_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1000x40'}
      - {series: 'netsy_node_db_in_use_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '800x10 900x10 1000x20'}
      - {series: 'netsy_node_db_in_use_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '5000x40'}
      - {series: 'netsy_primary_refused_writes_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", reason="quota"}', values: '0x20 0+60x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyQuotaNear, exp_alerts: []}
      - {eval_time: 15m, alertname: NetsyQuotaNear, exp_alerts: []}
      - eval_time: 22m
        alertname: NetsyQuotaNear
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'The Netsy database is near its quota'
              description: 'Netsy prod (storage/prod-netsy): 100% of quota_mb is in use. Puts are rejected once the quota is reached.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyquotanear'
      - {eval_time: 20m, alertname: NetsyWritesRefused, exp_alerts: []}
      - eval_time: 30m
        alertname: NetsyWritesRefused
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, reason: quota}
            exp_annotations:
              summary: 'Netsy is rejecting writes'
              description: 'Netsy prod (storage/prod-netsy): the Primary is rejecting 1.0 writes per second (quota). no_space: the upload backlog is full. queue_full: writes are arriving faster than they can be committed. quota: the data has reached quota_mb.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywritesrefused'
  - name: 'a tenant is near its quota'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_tenant_quota_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1000x40'}
      - {series: 'netsy_primary_tenant_in_use_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '800x10 900x30'}
    alert_rule_test:
      - {eval_time: 15m, alertname: NetsyTenantQuotaNear, exp_alerts: []}
      - eval_time: 22m
        alertname: NetsyTenantQuotaNear
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'A Netsy tenant is near its quota'
              description: 'Netsy prod (storage/prod-netsy): a role is using 90% of its quota. Puts from its users are rejected once the quota is reached. netsyctl cluster quota list names it.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytenantquotanear'
  - name: 'there is no quota'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quota_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x30'}
      - {series: 'netsy_node_db_in_use_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '5000x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyQuotaNear, exp_alerts: []}
  - name: 'a Primary that drains refuses, which is right'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_refused_writes_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", reason="draining"}', values: '0+30x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: NetsyWritesRefused, exp_alerts: []}
  - name: 'quorum is lost for 5 minutes, and later for a long time'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quorum_mode{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x5 0x5 1x5 0x30'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '3x45'}
    alert_rule_test:
      - {eval_time: 12m, alertname: NetsyDurabilityDegraded, exp_alerts: []}
      - {eval_time: 20m, alertname: NetsyDurabilityDegraded, exp_alerts: []}
      - eval_time: 30m
        alertname: NetsyDurabilityDegraded
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy has fallen back from quorum to object storage commits'
              description: 'Netsy prod (storage/prod-netsy): all writes have committed through object storage for 10 minutes, although quorum commits were in use within the last 3 days. Too few voters are following the Primary. Writes are slower, but no data is at risk. (This is expected after setting replication.quorum to 0.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsydurabilitydegraded'
  - name: 'quorum is lost with its Primary: another begins, by object storage'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quorum_mode{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x5 stale'}
      - {series: 'netsy_primary_quorum_mode{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '_x5 0x30'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '3x45'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyDurabilityDegraded, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyDurabilityDegraded
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy has fallen back from quorum to object storage commits'
              description: 'Netsy prod (storage/prod-netsy): all writes have committed through object storage for 10 minutes, although quorum commits were in use within the last 3 days. Too few voters are following the Primary. Writes are slower, but no data is at risk. (This is expected after setting replication.quorum to 0.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsydurabilitydegraded'
  - name: 'quorum 0 is configured'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quorum_mode{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x30'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '3x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyDurabilityDegraded, exp_alerts: []}
  - name: 'of three nodes one is left, as it should be'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quorum_mode{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x5 0x30'}
      - {series: 'netsy_node_members{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '3x5 1x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyDurabilityDegraded, exp_alerts: []}
  - name: 'acknowledgements are late again and again'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quorum_fallbacks_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", reason="receipts_late"}', values: '0x10 0+1x20'}
    alert_rule_test:
      - {eval_time: 12m, alertname: NetsyQuorumFallbacks, exp_alerts: []}
      - eval_time: 25m
        alertname: NetsyQuorumFallbacks
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy quorum writes are timing out repeatedly'
              description: 'Netsy prod (storage/prod-netsy): writes fell back to object storage 14 times in 30 minutes because acknowledgements did not arrive within replication.quorum_timeout. A follower''s disk or network is slow.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyquorumfallbacks'
  - name: 'nodes come and go'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_quorum_fallbacks_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", reason="voters_change"}', values: '0+1x30'}
    alert_rule_test:
      - {eval_time: 25m, alertname: NetsyQuorumFallbacks, exp_alerts: []}
  - name: 'nothing is flushed any more; there is room for about an hour'
    interval: 1m
    input_series:
      - {series: 'netsy_primary_unlogged_oldest_age_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0 30 0 60 0 0+60x20'}
      - {series: 'netsy_primary_unlogged_time_left_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: 'Inf Inf Inf Inf Inf 3720-60x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyObjectLogBehind, exp_alerts: []}
      - {eval_time: 8m, alertname: NetsyObjectLogBehind, exp_alerts: []}
      - eval_time: 10m
        alertname: NetsyObjectLogBehind
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy will soon reject writes because uploads to object storage have stalled'
              description: 'Netsy prod (storage/prod-netsy): unless uploads resume, puts will be rejected in about 57m 0s.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectlogbehind'
      - eval_time: 11m
        alertname: NetsyObjectLogBehind
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy will soon reject writes because uploads to object storage have stalled'
              description: 'Netsy prod (storage/prod-netsy): unless uploads resume, puts will be rejected in about 56m 0s.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectlogbehind'
      - eval_time: 14m
        alertname: NetsyObjectLogBehind
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy uploads to object storage are delayed'
              description: 'Netsy prod (storage/prod-netsy): the oldest write not yet in the object log is 9m 0s old. It is stored only on the disks of a majority of nodes. (Raise this threshold if replication.chunk_buffer.threshold_age_minutes is above 4.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectlogbehind'
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy will soon reject writes because uploads to object storage have stalled'
              description: 'Netsy prod (storage/prod-netsy): unless uploads resume, puts will be rejected in about 53m 0s.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectlogbehind'
