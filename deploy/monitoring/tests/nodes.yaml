# Unit tests of ../alerts.yaml: promtool test rules.
rule_files: [../alerts.yaml]
evaluation_interval: 1m
tests:
  - name: 'watches catch up after a restart; others never do'
    interval: 1m
    input_series:
      - {series: 'netsy_watch_lagging_watchers{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '50x5 0x30'}
      - {series: 'netsy_watch_lagging_watchers{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '3x35'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsySlowWatchers, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsySlowWatchers
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'Watches on Netsy node node-2 are lagging'
              description: 'Netsy prod (storage/prod-netsy): 3 watches on node-2 have been lagging for 15 minutes. Their clients are reading too slowly, or the node is overloaded.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyslowwatchers'
  - name: 'watches wait until a stalled client is gone; others wait for a slow one'
    interval: 1m
    input_series:
      - {series: 'netsy_watch_memory_wait_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '20x5'}
      - {series: 'netsy_watch_memory_wait_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0+60x5'}
    alert_rule_test:
      - {eval_time: 1m, alertname: NetsyWatchesWaiting, exp_alerts: []}
      - eval_time: 2m
        alertname: NetsyWatchesWaiting
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'Watches on Netsy node node-2 wait for memory'
              description: 'Netsy prod (storage/prod-netsy): a watch on node-2 has waited 2m 0s for memory that slow clients hold, and gets no events meanwhile.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywatcheswaiting'
  - name: 'SQLite can''t be written'
    interval: 1m
    input_series:
      - {series: 'netsy_mvcc_append_errors_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x5 1x30'}
      - {series: 'netsy_mvcc_append_errors_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyLocalStoreErrors, exp_alerts: []}
      - eval_time: 8m
        alertname: NetsyLocalStoreErrors
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-2}
            exp_annotations:
              summary: 'The local store on Netsy node node-2 is failing'
              description: 'Netsy prod (storage/prod-netsy): node-2 could not write to its SQLite file. Its disk is full or failing.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylocalstoreerrors'
      - {eval_time: 20m, alertname: NetsyLocalStoreErrors, exp_alerts: []}
  - name: 'old records can''t be removed; one failure doesn''t alert'
    interval: 1m
    input_series:
      - {series: 'netsy_mvcc_purge_errors_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x5 1x10 1+1x20'}
    alert_rule_test:
      - {eval_time: 8m, alertname: NetsyLocalStoreErrors, exp_alerts: []}
      - eval_time: 25m
        alertname: NetsyLocalStoreErrors
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-1}
            exp_annotations:
              summary: 'The local store on Netsy node node-1 is failing'
              description: 'Netsy prod (storage/prod-netsy): node-1 could not write to its SQLite file. Its disk is full or failing.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylocalstoreerrors'
  - name: 'every certificate lasts for more than a week'
    interval: 1m
    input_series:
      - {series: 'netsy_tls_certificate_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '700000x100'}
    alert_rule_test:
      - {eval_time: 90m, alertname: NetsyCertificateExpiring, exp_alerts: []}
  - name: 'one certificate lasts 8 days, another 3 days, another 5 hours'
    interval: 1m
    input_series:
      - {series: 'netsy_tls_certificate_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '691200x200'}
      - {series: 'netsy_tls_certificate_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '259200x200'}
      - {series: 'netsy_tls_certificate_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-3"}', values: '18000x200'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyCertificateExpiring, exp_alerts: []}
      - eval_time: 30m
        alertname: NetsyCertificateExpiring
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-3}
            exp_annotations:
              summary: 'The certificate of Netsy instance node-3 expires within a day'
              description: 'Netsy prod (storage/prod-netsy): the certificate of node-3 expires in 4h 30m 0s. New TLS connections that use it will then fail.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring'
      - eval_time: 90m
        alertname: NetsyCertificateExpiring
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'The certificate of Netsy instance node-2 expires soon'
              description: 'Netsy prod (storage/prod-netsy): the certificate of node-2 expires in 2d 22h 30m 0s. (Lower this threshold if your certificates are valid for less than a week.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring'
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-3}
            exp_annotations:
              summary: 'The certificate of Netsy instance node-3 expires soon'
              description: 'Netsy prod (storage/prod-netsy): the certificate of node-3 expires in 3h 30m 0s. (Lower this threshold if your certificates are valid for less than a week.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring'
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-3}
            exp_annotations:
              summary: 'The certificate of Netsy instance node-3 expires within a day'
              description: 'Netsy prod (storage/prod-netsy): the certificate of node-3 expires in 3h 30m 0s. New TLS connections that use it will then fail.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring'
  - name: 'one CA lasts for years, another for a week'
    interval: 1m
    input_series:
      - {series: 'netsy_tls_ca_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '99999999x100'}
      - {series: 'netsy_tls_ca_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '604800x100'}
    alert_rule_test:
      - {eval_time: 30m, alertname: NetsyCAExpiring, exp_alerts: []}
      - eval_time: 90m
        alertname: NetsyCAExpiring
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-2}
            exp_annotations:
              summary: 'The CA certificate on Netsy instance node-2 expires soon'
              description: 'Netsy prod (storage/prod-netsy): the last certificate in the CA file on node-2 expires in 6d 22h 30m 0s. The process will then be unable to verify any certificate.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycaexpiring'
  - name: 'files are half written for 2 minutes, and later for a long time'
    interval: 1m
    input_series:
      - {series: 'netsy_tls_files_unusable{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x2 1x2 0x5 1x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyTLSFilesUnusable, exp_alerts: []}
      - {eval_time: 8m, alertname: NetsyTLSFilesUnusable, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyTLSFilesUnusable
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1}
            exp_annotations:
              summary: 'The TLS files on Netsy instance node-1 are unusable'
              description: 'Netsy prod (storage/prod-netsy): the TLS files on node-1 do not form a valid set of certificate, key and CA. The process keeps using the last valid set until it expires. Check its log for the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytlsfilesunusable'
  - name: 'a client presents another cluster''s certificate'
    interval: 1m
    input_series:
      - {series: 'netsy_identity_refusals_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", side="handshake", reason="wrong_cluster"}', values: '0+60x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: NetsyConnectionsRefused, exp_alerts: []}
      - eval_time: 20m
        alertname: NetsyConnectionsRefused
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1, reason: wrong_cluster}
            exp_annotations:
              summary: 'Netsy instance node-1 is rejecting connections'
              description: 'Netsy prod (storage/prod-netsy): node-1 is rejecting 1.0 connections or calls per second because of failed identity checks (wrong_cluster).'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyconnectionsrefused'
  - name: 'one attempt a minute'
    interval: 1m
    input_series:
      - {series: 'netsy_identity_refusals_total{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", side="handshake", reason="wrong_role"}', values: '0+1x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyConnectionsRefused, exp_alerts: []}
  - name: 'the copies differ'
    interval: 1m
    input_series:
      - {series: 'netsy_node_copy_disputed{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x5 1x25'}
    alert_rule_test:
      - {eval_time: 10m, alertname: NetsyCopiesDiffer, exp_alerts: []}
      - eval_time: 25m
        alertname: NetsyCopiesDiffer
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-1}
            exp_annotations:
              summary: 'The data on Netsy node node-1 may be incorrect'
              description: 'Netsy prod (storage/prod-netsy): the data on node-1 differs from another node''s, and has not been confirmed against the bucket. Preserve all data directories.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycopiesdiffer'
  - name: 'a node returns with lost writes'
    interval: 1m
    input_series:
      - {series: 'netsy_node_committed_revisions_set_aside{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x5 1x25'}
    alert_rule_test:
      - {eval_time: 3m, alertname: NetsyCommittedWritesLost, exp_alerts: []}
      - eval_time: 25m
        alertname: NetsyCommittedWritesLost
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-1}
            exp_annotations:
              summary: 'Netsy node node-1 holds writes that the cluster has lost'
              description: 'Netsy prod (storage/prod-netsy): node-1 has set aside committed writes that the cluster lacks. Its data directory may hold their only copy.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycommittedwriteslost'
  - name: 'only the certificate of the client listeners expires, and its renewal is unusable'
    interval: 1m
    input_series:
      - {series: 'netsy_tls_certificate_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '700000x100'}
      - {series: 'netsy_tls_files_unusable{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x100'}
      - {series: 'netsy_tls_listener_certificate_not_after_timestamp_seconds{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", file="server.crt"}', values: '18000x100'}
      - {series: 'netsy_tls_listener_file_unusable{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1", file="server.crt"}', values: '1x100'}
    alert_rule_test:
      - eval_time: 90m
        alertname: NetsyCertificateExpiring
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1, file: server.crt}
            exp_annotations:
              summary: 'The certificate of Netsy instance node-1 expires soon'
              description: 'Netsy prod (storage/prod-netsy): the certificate of node-1 expires in 3h 30m 0s. (Lower this threshold if your certificates are valid for less than a week.)'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring'
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: critical, instance: node-1, file: server.crt}
            exp_annotations:
              summary: 'The certificate of Netsy instance node-1 expires within a day'
              description: 'Netsy prod (storage/prod-netsy): the certificate of node-1 expires in 3h 30m 0s. New TLS connections that use it will then fail.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring'
      - eval_time: 90m
        alertname: NetsyTLSFilesUnusable
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1, file: server.crt}
            exp_annotations:
              summary: 'The TLS files on Netsy instance node-1 are unusable'
              description: 'Netsy prod (storage/prod-netsy): the TLS files on node-1 do not form a valid set of certificate, key and CA. The process keeps using the last valid set until it expires. Check its log for the cause.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytlsfilesunusable'
  - name: 'a client of netsy node node-1 needs a new certificate'
    interval: 1m
    input_series:
      - {series: 'netsy_client_certificates_due{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '0x20 1x40'}
    alert_rule_test:
      - eval_time: 19m
        alertname: NetsyClientCertificateExpiring
        exp_alerts: []
      - eval_time: 22m
        alertname: NetsyClientCertificateExpiring
        exp_alerts: []
      - eval_time: 40m
        alertname: NetsyClientCertificateExpiring
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1}
            exp_annotations:
              summary: 'A client of Netsy node node-1 needs a new certificate'
              description: 'Netsy prod (storage/prod-netsy): the certificate of a client of node-1 has expired, or soon will. The client then cannot connect again.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyclientcertificateexpiring'
  - name: 'a client listener of netsy node node-1 is nearly full'
    interval: 1m
    input_series:
      - {series: 'netsy_client_listener_connections{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '80x20 95x40'}
      - {series: 'netsy_client_listener_connections_limit{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '100x61'}
    alert_rule_test:
      - eval_time: 19m
        alertname: NetsyListenerNearLimit
        exp_alerts: []
      - eval_time: 22m
        alertname: NetsyListenerNearLimit
        exp_alerts: []
      - eval_time: 40m
        alertname: NetsyListenerNearLimit
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1}
            exp_annotations:
              summary: 'A client listener of Netsy node node-1 is nearly full'
              description: 'Netsy prod (storage/prod-netsy): a client listener of node-1 has at least 90% of the connections that it allows. At the limit, new clients wait.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylistenernearlimit'
  - name: 'a disk fills, and the size of another is unknown'
    interval: 1m
    input_series:
      - {series: 'netsy_node_disk_size_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '1000x40'}
      - {series: 'netsy_node_disk_free_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-1"}', values: '200x15 100x25'}
      - {series: 'netsy_node_disk_size_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x40'}
      - {series: 'netsy_node_disk_free_bytes{cluster="prod", namespace="storage", job="storage/prod-netsy", instance="node-2"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: NetsyDiskFilling, exp_alerts: []}
      - eval_time: 30m
        alertname: NetsyDiskFilling
        exp_alerts:
          - exp_labels: {cluster: prod, namespace: storage, job: storage/prod-netsy, severity: warning, instance: node-1}
            exp_annotations:
              summary: 'The disk of Netsy node node-1 is filling'
              description: 'Netsy prod (storage/prod-netsy): only 10% of the disk of node-1 is free. Puts are rejected once the Primary''s disk is nearly full.'
              runbook_url: 'https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsydiskfilling'
