# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'nothing was ever scraped'
    interval: 1m
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyAbsent, exp_alerts: []}
      - eval_time: 6m
        alertname: NetsyAbsent
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 'No Netsy process is being scraped'
              description: 'Prometheus has no metrics from any Netsy process. Either all are down, or the scrape configuration is missing or wrong.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyabsent'
  - name: 'a process is scraped'
    interval: 1m
    input_series:
      - {series: 'netsy_build_info{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", version="v1"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyAbsent, exp_alerts: []}
  - name: 'one node is down; another job''s target is ignored'
    interval: 1m
    input_series:
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '1x5 0x15'}
      - {series: 'up{job="node-exporter", instance="node-2"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyTargetDown, exp_alerts: []}
      - {eval_time: 7m, alertname: NetsyTargetDown, exp_alerts: []}
      - eval_time: 9m
        alertname: NetsyTargetDown
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'Netsy target node-2 can''t be scraped'
              description: 'Netsy prod (storage/prod-netsy): node-2 has not responded on its health port for 2 minutes. The process has exited, is hung or is unreachable.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytargetdown'
  - name: 'the Primary moves from node-1 to node-2 within a minute, and later fails permanently'
    interval: 1m
    input_series:
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '1x20'}
      - {series: 'netsy_node_primary{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x4 0x16'}
      - {series: 'netsy_node_primary{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x5 1x6 0x8'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyNoPrimary, exp_alerts: []}
      - {eval_time: 5m, alertname: NetsyNoPrimary, exp_alerts: []}
      - {eval_time: 13m, alertname: NetsyNoPrimary, exp_alerts: []}
      - {eval_time: 6m, alertname: NetsyNoPrimary, exp_alerts: []}
      - {eval_time: 11m, alertname: NetsyNoPrimary, exp_alerts: []}
      - eval_time: 14m
        alertname: NetsyNoPrimary
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy has no Primary'
              description: 'Netsy prod (storage/prod-netsy): there has been no active Primary for a minute. Writes and linearizable reads are unavailable.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynoprimary'
  - name: 'all processes are down, so that nothing but up is left'
    interval: 1m
    input_series:
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x20'}
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: NetsyNoPrimary
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy has no Primary'
              description: 'Netsy prod (storage/prod-netsy): there has been no active Primary for a minute. Writes and linearizable reads are unavailable.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynoprimary'
      - eval_time: 5m
        alertname: NetsyNoElector
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy has no leading elector'
              description: 'Netsy prod (storage/prod-netsy): there has been no leading elector for 2 minutes. The Primary keeps serving, but will not be replaced if it fails.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynoelector'
  - name: 'one Primary'
    interval: 1m
    input_series:
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
      - {series: 'netsy_node_primary{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
      - {series: 'netsy_node_primary{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyNoPrimary, exp_alerts: []}
      - {eval_time: 10m, alertname: NetsyTwoPrimaries, exp_alerts: []}
  - name: 'two Primaries for two scrapes, and later for a long time'
    interval: 1m
    input_series:
      - {series: 'netsy_node_primary{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
      - {series: 'netsy_node_primary{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x2 1x1 0x5 1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyTwoPrimaries, exp_alerts: []}
      - {eval_time: 9m, alertname: NetsyTwoPrimaries, exp_alerts: []}
      - eval_time: 15m
        alertname: NetsyTwoPrimaries
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Two Netsy nodes claim to be the Primary'
              description: 'Netsy prod (storage/prod-netsy): 2 nodes have claimed to be the active Primary for longer than a failover takes. Only one can acknowledge writes; the other is partitioned from the cluster.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytwoprimaries'
  - name: 'the leading elector stops, and has no successor for a while'
    interval: 1m
    input_series:
      - {series: 'up{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x20'}
      - {series: 'netsy_office_held{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1"}', values: '1x4 0x16'}
      - {series: 'netsy_office_held{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-2"}', values: '0x10 1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyNoElector, exp_alerts: []}
      - {eval_time: 6m, alertname: NetsyNoElector, exp_alerts: []}
      - eval_time: 8m
        alertname: NetsyNoElector
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'Netsy has no leading elector'
              description: 'Netsy prod (storage/prod-netsy): there has been no leading elector for 2 minutes. The Primary keeps serving, but will not be replaced if it fails.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynoelector'
      - {eval_time: 12m, alertname: NetsyNoElector, exp_alerts: []}
  - name: 'a loss is accepted, and then another elector leads'
    interval: 1m
    input_series:
      - {series: 'netsy_elector_loss_accepted_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1"}', values: '0x4 300x4 stale'}
      - {series: 'netsy_elector_loss_accepted_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-2"}', values: '_x10 300x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyLossAccepted, exp_alerts: []}
      - eval_time: 30m
        alertname: NetsyLossAccepted
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Netsy may have lost acknowledged writes'
              description: 'Netsy prod (storage/prod-netsy): within the last hour, the cluster accepted the loss of one or more disks. Acknowledged writes stored only on those disks are lost. netsyctl status shows the affected revisions.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylossaccepted'
      - {eval_time: 66m, alertname: NetsyLossAccepted, exp_alerts: []}
  - name: 'one elector refuses, then the bucket is repaired'
    interval: 1m
    input_series:
      - {series: 'netsy_office_origin_refused{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1"}', values: '0x2 1x5 0x5'}
      - {series: 'netsy_office_origin_refused{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-2"}', values: '0x12'}
    alert_rule_test:
      - {eval_time: 2m, alertname: NetsyClusterCannotBegin, exp_alerts: []}
      - {eval_time: 3m, alertname: NetsyClusterCannotBegin, exp_alerts: []}
      - eval_time: 5m
        alertname: NetsyClusterCannotBegin
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The bucket''s contents prevent Netsy from starting'
              description: 'Netsy prod (storage/prod-netsy): the elector can''t initialize the cluster because of the bucket''s contents. Check /readyz on the electors for the object and the next step.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyclustercannotbegin'
      - {eval_time: 9m, alertname: NetsyClusterCannotBegin, exp_alerts: []}
  - name: 'the bucket is emptied, and rebuilt'
    interval: 1m
    input_series:
      - {series: 'netsy_node_history_mismatch{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x2 1x4 0x5'}
      - {series: 'netsy_node_history_mismatch{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x2 1x4 0x5'}
    alert_rule_test:
      - {eval_time: 2m, alertname: NetsyBucketLostHistory, exp_alerts: []}
      - eval_time: 3m
        alertname: NetsyBucketLostHistory
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical}
            exp_annotations:
              summary: 'The Netsy bucket was emptied, rolled back or replaced'
              description: 'Netsy prod (storage/prod-netsy): the bucket conflicts with the history on 2 of the nodes, which have stopped serving. Do not wipe their disks, which hold the data. netsyctl status shows the cause; netsyctl cluster recover rebuilds the bucket from the nodes.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybucketlosthistory'
      - {eval_time: 9m, alertname: NetsyBucketLostHistory, exp_alerts: []}
  - name: 'a node restarts; another isn''t ready for a long time'
    interval: 1m
    input_series:
      - {series: 'netsy_node_ready{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x3 0x2 1x15'}
      - {series: 'netsy_node_ready{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '1x5 0x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyNodeNotReady, exp_alerts: []}
      - eval_time: 12m
        alertname: NetsyNodeNotReady
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'Netsy node node-2 is not ready'
              description: 'Netsy prod (storage/prod-netsy): node-2 has not been able to serve reads and writes for 5 minutes. Its /readyz reports the reason.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodenotready'
  - name: 'the elector loses a node'
    interval: 1m
    input_series:
      - {series: 'netsy_elector_nodes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1", state="unreachable"}', values: '0x3 1x5 0x5'}
      - {series: 'netsy_elector_nodes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="elector-1", state="healthy"}', values: '3x3 2x10'}
    alert_rule_test:
      - {eval_time: 3m, alertname: NetsyNodeUnreachable, exp_alerts: []}
      - {eval_time: 4m, alertname: NetsyNodeUnreachable, exp_alerts: []}
      - eval_time: 6m
        alertname: NetsyNodeUnreachable
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'The Netsy elector can''t reach a node'
              description: 'Netsy prod (storage/prod-netsy): the leading elector can''t reach 1 of the registered nodes. Unreachable nodes are deregistered after elector.deregistration_timeout.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodeunreachable'
      - {eval_time: 12m, alertname: NetsyNodeUnreachable, exp_alerts: []}
  - name: 'node-1 is unfit for ten minutes'
    interval: 1m
    input_series:
      - {series: 'netsy_node_unfit{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x10 0x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyNodeUnfit, exp_alerts: []}
      - eval_time: 6m
        alertname: NetsyNodeUnfit
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1}
            exp_annotations:
              summary: 'A Netsy node has partially failed'
              description: 'Netsy prod (storage/prod-netsy): node-1 is excluded from voting and leading because its disk, network or bucket access performs much worse than another node''s. netsyctl status shows which.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodeunfit'
      - {eval_time: 12m, alertname: NetsyNodeUnfit, exp_alerts: []}
  - name: 'a second process registers as node-1'
    interval: 1m
    input_series:
      - {series: 'netsy_node_displaced_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x5 1x30'}
      - {series: 'netsy_node_displaced_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x35'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyNodeDisplaced, exp_alerts: []}
      - eval_time: 7m
        alertname: NetsyNodeDisplaced
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1}
            exp_annotations:
              summary: 'Two Netsy processes are using the same node ID'
              description: 'Netsy prod (storage/prod-netsy): node-1 found another process registered with its node ID, possibly on a cloned machine. The node_displaced event in its log identifies that process.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodedisplaced'
      - {eval_time: 25m, alertname: NetsyNodeDisplaced, exp_alerts: []}
  - name: 'one node loads for 10 minutes, another forever'
    interval: 1m
    input_series:
      - {series: 'netsy_loading_active{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1x10 0x50'}
      - {series: 'netsy_loading_active{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyNodeLoading, exp_alerts: []}
      - eval_time: 35m
        alertname: NetsyNodeLoading
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'Netsy node node-2 is slow to load'
              description: 'Netsy prod (storage/prod-netsy): node-2 has been catching up with the object log for 30 minutes.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodeloading'
  - name: 'a tenth of the requests is not served'
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", grpc_service="etcdserverpb.KV", grpc_method="Txn", grpc_type="unary", grpc_code="OK"}', values: '0+54x30'}
      - {series: 'grpc_server_handled_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", grpc_service="etcdserverpb.KV", grpc_method="Txn", grpc_type="unary", grpc_code="Unavailable"}', values: '0+6x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: NetsyRequestsFailing, exp_alerts: []}
      - eval_time: 12m
        alertname: NetsyRequestsFailing
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning}
            exp_annotations:
              summary: 'Requests to Netsy are failing'
              description: 'Netsy prod (storage/prod-netsy): 10% of client requests failed with a server error in the last 5 minutes.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyrequestsfailing'
  - name: 'client errors and calls between nodes are not server failures'
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", grpc_service="etcdserverpb.KV", grpc_method="Txn", grpc_type="unary", grpc_code="OK"}', values: '0+50x30'}
      - {series: 'grpc_server_handled_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", grpc_service="etcdserverpb.KV", grpc_method="Txn", grpc_type="unary", grpc_code="OutOfRange"}', values: '0+50x30'}
      - {series: 'grpc_server_handled_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", grpc_service="etcdserverpb.KV", grpc_method="Txn", grpc_type="unary", grpc_code="Unavailable"}', values: '0+1x30'}
      - {series: 'grpc_server_handled_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", grpc_service="netsy.peer.v1.Peer", grpc_method="Txn", grpc_type="unary", grpc_code="Unavailable"}', values: '0+500x30'}
    alert_rule_test:
      - {eval_time: 12m, alertname: NetsyRequestsFailing, exp_alerts: []}
