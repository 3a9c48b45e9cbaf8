# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'a tenth of node-2''s requests fails'
    interval: 1m
    input_series:
      - {series: 'netsy_objectstore_operations_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", result="ok"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operations_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2", op="get", result="ok"}', values: '0+54x40'}
      - {series: 'netsy_objectstore_operations_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2", op="get", result="unavailable"}', values: '0+6x40'}
    alert_rule_test:
      - {eval_time: 8m, alertname: NetsyObjectStoreErrors, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyObjectStoreErrors
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'Object storage requests from Netsy instance node-2 are failing'
              description: 'Netsy prod (storage/prod-netsy): 10% of object storage requests from node-2 are failing or have an unknown outcome.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectstoreerrors'
  - name: 'missing objects and lost races are not failures'
    interval: 1m
    input_series:
      - {series: 'netsy_objectstore_operations_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", result="ok"}', values: '0+10x40'}
      - {series: 'netsy_objectstore_operations_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", result="not_found"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operations_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", result="precondition_failed"}', values: '0+60x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyObjectStoreErrors, exp_alerts: []}
  - name: 'half of the puts take seconds, gets don''t'
    interval: 1m
    input_series:
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="put", le="0.128"}', values: '0+30x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="put", le="2.048"}', values: '0+30x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="put", le="4.096"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="put", le="+Inf"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", le="0.128"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", le="2.048"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", le="4.096"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="get", le="+Inf"}', values: '0+60x40'}
    alert_rule_test:
      - {eval_time: 8m, alertname: NetsyObjectStoreSlow, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyObjectStoreSlow
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, op: put}
            exp_annotations:
              summary: 'Netsy requests to object storage are slow'
              description: 'Netsy prod (storage/prod-netsy): p90 latency of put operations is 3.686s.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectstoreslow'
  - name: 'listings may be slow'
    interval: 1m
    input_series:
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="list", le="0.128"}', values: '0+0x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="list", le="2.048"}', values: '0+0x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="list", le="4.096"}', values: '0+60x40'}
      - {series: 'netsy_objectstore_operation_duration_seconds_bucket{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", op="list", le="+Inf"}', values: '0+60x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyObjectStoreSlow, exp_alerts: []}
