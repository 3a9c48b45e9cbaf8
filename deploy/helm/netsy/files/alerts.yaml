# Alerts of Netsy, for Prometheus (rule_files). docs/monitoring.md has them as a table; each one's runbook
# is the section of its name in docs/guides/troubleshooting.md.
#
# All processes of one Netsy cluster are expected under one set of the labels cluster, namespace and job, and
# the job's name to have "netsy" in it: deploy/monitoring/prometheus.yml and the chart's PodMonitor see to
# both. cluster and namespace may be missing. There are no recording rules: every query here and in the
# dashboard reads at most some dozens of series.
groups:
  - name: netsy-availability
    rules:
      - alert: NetsyAbsent
        expr: absent(netsy_build_info)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No Netsy process is scraped
          description: 'Prometheus has no metrics of any Netsy process: either all are down, or it isn''t told where they are.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyabsent
      - alert: NetsyTargetDown
        expr: up{job=~".*netsy.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of Netsy can''t be scraped'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} hasn''t answered on its health port for 2 minutes. Its process has exited or hangs, or the network is cut.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsytargetdown
      - alert: NetsyNoPrimary
        expr: |-
          group by (cluster, namespace, job) (up{job=~".*netsy.*"})
          unless
          group by (cluster, namespace, job) (netsy_node_primary == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Netsy has no Primary
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): no node has been the active Primary for a minute. There are no writes and no linearizable reads.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynoprimary
      - alert: NetsyTwoPrimaries
        expr: sum by (cluster, namespace, job) (netsy_node_primary) > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Two Netsy nodes claim to be the Primary
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value }} nodes report that they are the active Primary, for longer than a change takes. Only one can acknowledge writes; the other is cut off from the rest.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsytwoprimaries
      - alert: NetsyNoElector
        expr: |-
          group by (cluster, namespace, job) (up{job=~".*netsy.*"})
          unless
          group by (cluster, namespace, job) (netsy_office_held == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Netsy has no leading elector
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): no elector has led for 2 minutes. The Primary continues, but would not be replaced.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynoelector
      - alert: NetsyBucketLostHistory
        expr: sum by (cluster, namespace, job) (netsy_node_history_mismatch) > 0
        labels: {severity: critical}
        annotations:
          summary: The Netsy bucket was emptied, rolled back or replaced
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the bucket contradicts the history of {{ $value }} of the nodes, which have stopped serving. Their disks hold the data: wipe none. netsyctl status names the cause; netsyctl cluster recover rebuilds the bucket from the nodes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybucketlosthistory
      - alert: NetsyLossAccepted
        expr: time() - max by (cluster, namespace, job) (netsy_elector_loss_accepted_timestamp_seconds > 0) < 3600
        labels: {severity: warning}
        annotations:
          summary: Netsy may have lost acknowledged writes
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the cluster continued without lost disks within the last hour. Acknowledged writes that only those disks had are gone. netsyctl status names the revisions.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsylossaccepted
      - alert: NetsyClusterCannotBegin
        expr: max by (cluster, namespace, job) (netsy_office_origin_refused) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The bucket's contents prevent Netsy from starting
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the elector can''t begin the cluster because of what it finds in the bucket. /readyz of the electors names the object and the next step.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyclustercannotbegin
      - alert: NetsyNodeNotReady
        expr: netsy_node_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} of Netsy isn''t ready'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has not been able to serve reads and writes for 5 minutes. Its /readyz reports the reason.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynodenotready
      - alert: NetsyNodeUnreachable
        expr: max by (cluster, namespace, job) (netsy_elector_nodes{state="unreachable"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The Netsy elector can't reach a node
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value }} of the registered nodes can''t be heard by the leading elector. After elector.deregistration_timeout they are deregistered.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynodeunreachable
      - alert: NetsyNodeUnfit
        expr: netsy_node_unfit == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy machine has partly failed
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} neither votes nor leads, because its disk, its network or its access to the bucket works much worse than on another node. netsyctl status says which.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynodeunfit
      - alert: NetsyNodeDisplaced
        expr: increase(netsy_node_displaced_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Two Netsy processes run as one node'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} found another process registered under its id, as on a cloned machine. Its log names the other one (event node_displaced).'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynodedisplaced
      - alert: NetsyNodeLoading
        expr: netsy_loading_active == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} of Netsy is slow to load'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has been bringing its copy to the end of the object log for 30 minutes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsynodeloading
      - alert: NetsyRequestsFailing
        expr: |-
          sum by (cluster, namespace, job) (rate(grpc_server_handled_total{grpc_service=~"etcdserverpb.+", grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal|DataLoss"}[5m]))
          /
          sum by (cluster, namespace, job) (rate(grpc_server_handled_total{grpc_service=~"etcdserverpb.+"}[5m]))
          > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Requests to Netsy fail
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | humanizePercentage }} of the clients'' requests of the last 5 minutes got an error that is the server''s.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyrequestsfailing
  - name: netsy-writes
    rules:
      - alert: NetsyWritesSlow
        expr: histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(netsy_primary_commit_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes to Netsy are slow
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): 1% of the commits take longer than {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsywritesslow
      - alert: NetsyWritesRefused
        expr: sum by (cluster, namespace, job, reason) (rate(netsy_primary_refused_writes_total{reason=~"no_space|queue_full|quota"}[5m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Netsy refuses writes
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the Primary refuses {{ $value | printf "%.1f" }} writes a second ({{ $labels.reason }}). no_space: too much waits for object storage. queue_full: more writes come than can be committed. quota: the data has reached quota_mb.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsywritesrefused
      - alert: NetsyQuotaNear
        expr: max by (cluster, namespace, job) (netsy_node_db_in_use_bytes / (netsy_primary_quota_bytes > 0)) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The Netsy data is near its quota
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | humanizePercentage }} of quota_mb are in use. Beyond it puts are refused.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyquotanear
      - alert: NetsyTenantQuotaNear
        expr: max by (cluster, namespace, job, role) (netsy_primary_tenant_in_use_bytes / netsy_primary_tenant_quota_bytes) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A Netsy tenant is near its quota
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the keys of role {{ $labels.role }} take {{ $value | humanizePercentage }} of its quota. Beyond it its users'' puts are refused.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsytenantquotanear
      - alert: NetsyDurabilityDegraded
        expr: |-
          max by (cluster, namespace, job) (netsy_primary_quorum_mode) == 0
          and
          max by (cluster, namespace, job) (max_over_time(netsy_primary_quorum_mode[3d])) == 1
          and
          max by (cluster, namespace, job) (netsy_node_members) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes to Netsy wait for object storage although a quorum is configured
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): for 10 minutes every write has waited for object storage, though acknowledgements of nodes were enough within the last 3 days. Too few voters follow. Writes are slower; nothing is at risk. (After a change to replication.quorum 0 it is meant so.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsydurabilitydegraded
      - alert: NetsyQuorumFallbacks
        expr: sum by (cluster, namespace, job) (increase(netsy_primary_quorum_fallbacks_total{reason="receipts_late"}[30m])) > 5
        labels: {severity: warning}
        annotations:
          summary: Netsy's quorum writes time out repeatedly
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | printf "%.0f" }} times in 30 minutes acknowledgements didn''t come within replication.quorum_timeout, and writes went to object storage. A follower''s disk or the network to it is slow.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyquorumfallbacks
      - alert: NetsyObjectLogBehind
        expr: max by (cluster, namespace, job) (netsy_primary_unlogged_oldest_age_seconds) > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Acknowledged writes of Netsy wait long for object storage
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the oldest write that isn''t in the object log is {{ $value | humanizeDuration }} old. It is on a majority of the nodes'' disks alone. (With replication.chunk_buffer.threshold_age_minutes above 4, raise this limit.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyobjectlogbehind
      - alert: NetsyObjectLogBehind
        expr: min by (cluster, namespace, job) (netsy_primary_unlogged_time_left_seconds) < 3600
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Netsy is about to refuse writes: object storage doesn''t take them'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): unless uploads resume, puts are refused in about {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyobjectlogbehind
  - name: netsy-replication
    rules:
      - alert: NetsyFollowerMissing
        expr: |-
          max by (cluster, namespace, job) (netsy_primary_followers_healthy)
          <
          max by (cluster, namespace, job) (netsy_node_members) - 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy node doesn't follow the Primary
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): healthy followers of the Primary: {{ $value }}, fewer than the other registered nodes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyfollowermissing
      - alert: NetsyReplicationLag
        expr: netsy_replica_lag_revisions > 5000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} of Netsy lags behind'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} is {{ $value | humanize }} revisions behind the Primary. Its serializable reads and watches are as late.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyreplicationlag
      - alert: NetsyReceiptsOld
        expr: max by (cluster, namespace, job) (avg_over_time(netsy_primary_follower_receipt_age_seconds[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy follower acknowledges slowly
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): on average over 5 minutes, {{ $value | humanizeDuration }} pass between acknowledgements of the slowest follower. Above replication.quorum_timeout writes wait for object storage. (With a heartbeat_interval above 1 s, raise this limit.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyreceiptsold
  - name: netsy-elections
    rules:
      - alert: NetsyElectionsFrequent
        expr: max by (cluster, namespace, job) (changes(netsy_node_epoch[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: The Netsy Primary changes often
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value }} new epochs in an hour. Each costs a second or more without writes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyelectionsfrequent
      - alert: NetsyElectionsFailing
        expr: sum by (cluster, namespace, job) (increase(netsy_elector_elections_total{result="failed"}[5m])) > 20
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Netsy elections are failing
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | printf "%.0f" }} attempts at an election have failed in 5 minutes. The elector''s log says what is missing.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyelectionsfailing
  - name: netsy-object-storage
    rules:
      - alert: NetsyObjectStoreErrors
        expr: |-
          sum by (cluster, namespace, job, instance) (rate(netsy_objectstore_operations_total{result=~"unavailable|unknown_outcome|permanent"}[5m]))
          /
          sum by (cluster, namespace, job, instance) (rate(netsy_objectstore_operations_total[5m]))
          > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Object storage fails for {{ $labels.instance }} of Netsy'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | humanizePercentage }} of the requests of {{ $labels.instance }} to object storage fail or have an unknown outcome.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyobjectstoreerrors
      - alert: NetsyObjectStoreSlow
        expr: histogram_quantile(0.90, sum by (cluster, namespace, job, op, le) (rate(netsy_objectstore_operation_duration_seconds_bucket{op=~"get|put"}[5m]))) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Object storage is slow for Netsy
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): 10% of the operations {{ $labels.op }} take longer than {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyobjectstoreslow
  - name: netsy-compaction
    rules:
      - alert: NetsyHistoryNotCompacted
        expr: |-
          time() - max by (cluster, namespace, job) (netsy_primary_compaction_blocked_since_timestamp_seconds > 0) > 1800
          or
          sum by (cluster, namespace, job) (increase(netsy_primary_compactions_total{result="failed"}[1h])) > 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The Netsy history isn't compacted
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): watches have held back the compaction of history for more than 30 minutes, or it failed more than 3 times in an hour. The nodes'' disks fill meanwhile.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyhistorynotcompacted
      - alert: NetsyCompactorFailing
        expr: sum by (cluster, namespace, job) (increase(netsy_compactor_passes_total{result="failed"}[1h])) > 2
        labels: {severity: warning}
        annotations:
          summary: The Netsy compactor fails
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | printf "%.0f" }} passes of the compactor have failed in an hour. Its log names the object and the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsycompactorfailing
      - alert: NetsySnapshotTooOld
        expr: |-
          time() - max by (cluster, namespace, job) (netsy_compactor_last_success_timestamp_seconds) > 2 * 3600
          or
          (
            max by (cluster, namespace, job) (netsy_node_revision) - max by (cluster, namespace, job) (netsy_primary_snapshot_revision) > 1e6
            and
            time() - max by (cluster, namespace, job) (netsy_primary_snapshot_timestamp_seconds) > 86400
          )
          or
          (max by (cluster, namespace, job) (netsy_node_revision) > 1e6 unless max by (cluster, namespace, job) (netsy_primary_snapshot_revision))
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Netsy has no recent snapshot
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): no compactor pass has succeeded for 2 hours, or the newest snapshot is older than a day and a million revisions, or there is none. New nodes load longer and longer, and nothing is freed in the bucket.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsysnapshottooold
      - alert: NetsyBackupLagging
        expr: min by (cluster, namespace, job) (netsy_backup_lag_seconds) > 120
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The second bucket of Netsy is behind
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the copy in the second bucket has not been complete for {{ $value | humanizeDuration }}. Writes since then would be lost with the cluster''s bucket and nodes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybackuplagging
      - alert: NetsyBackupFailing
        expr: sum by (cluster, namespace, job, stage) (increase(netsy_backup_failures_total{stage!="log"}[90m])) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: The second bucket of Netsy is not kept in order
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the copier has failed at the stage "{{ $labels.stage }}" for two hours. The copy stays sound, but lacks snapshots or pins, or grows. The copier''s log names the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybackupfailing
      - alert: NetsyBucketUnrestorable
        expr: max by (cluster, namespace, job) (netsy_bucket_unrestorable) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The Netsy bucket cannot be restored
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): objects are missing or damaged, and the nodes have not mended that. Keep the disk of every node, and run netsyctl status.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybucketunrestorable
      - alert: NetsyBackupUnrestorable
        expr: max by (cluster, namespace, job) (netsy_backup_unrestorable) > 0
        for: 90m
        labels: {severity: warning}
        annotations:
          summary: The second bucket of Netsy cannot be restored
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): objects of the copy are missing or damaged, and copying again has not mended that.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybackupunrestorable
      - alert: NetsyBucketUnchecked
        expr: sum by (cluster, namespace, job) (increase(netsy_bucket_check_failures_total[5h])) > 0
        for: 8h
        labels: {severity: warning}
        annotations:
          summary: The Netsy bucket is not being checked
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): checks of the bucket keep failing, so damage may go unnoticed. The event bucket_check_failed names the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsybucketunchecked
      - alert: NetsyObjectsDamaged
        expr: |-
          max by (cluster, namespace, job) (netsy_compactor_snapshots_corrupt) > 0
          or
          max by (cluster, namespace, job) (netsy_compactor_chunks_damaged) > 0
          or
          sum by (cluster, namespace, job) (increase(netsy_loading_damaged_snapshots_total[1h])) > 0
          or
          sum by (cluster, namespace, job) (increase(netsy_bucket_damage_found_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: Objects of Netsy are damaged
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the bucket holds snapshots or chunks that can''t be understood. Run netsyctl bucket verify, bring the object back, and wipe no node meanwhile.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyobjectsdamaged
  - name: netsy-encryption
    rules:
      - alert: NetsyEncryptionPending
        expr: max by (cluster, namespace, job) (netsy_keyring_pending) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Netsy has a master key, but does not encrypt
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): new files in the bucket are still plain after an hour. netsyctl status names the process that has no key.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyencryptionpending
      - alert: NetsyKeyringChanged
        expr: |-
          sum by (cluster, namespace, job) (increase(netsy_keyring_restored_total[1h])) > 0
          or
          max by (cluster, namespace, job) (netsy_keyring_fault) > 0
        labels: {severity: critical}
        annotations:
          summary: Somebody has changed the keyring of Netsy
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): keyring.json in the bucket was deleted, damaged or replaced. Running processes still have their keys. Restart none, and wipe no node, until netsyctl status finds no fault.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsykeyringchanged
  - name: netsy-nodes
    rules:
      - alert: NetsySlowWatchers
        expr: netsy_watch_lagging_watchers > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Watches at {{ $labels.instance }} of Netsy don''t keep up'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value }} watches at {{ $labels.instance }} have been catching up for 15 minutes. Their clients read too slowly, or the node is overloaded.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyslowwatchers
      - alert: NetsyCopiesDiffer
        expr: netsy_node_copy_disputed > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The copy at {{ $labels.instance }} of Netsy may be wrong'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the data at {{ $labels.instance }} differs from that of another node, and the bucket has not shown it to be right. Keep all data directories.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsycopiesdiffer
      - alert: NetsyCommittedWritesLost
        expr: netsy_node_committed_revisions_set_aside > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} of Netsy holds writes that the cluster has lost'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has set aside committed writes that the cluster lacks. Its data directory may hold their only copy.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsycommittedwriteslost
      - alert: NetsyLocalStoreErrors
        expr: |-
          sum by (cluster, namespace, job, instance) (increase(netsy_mvcc_append_errors_total[10m])) > 0
          or
          sum by (cluster, namespace, job, instance) (increase(netsy_mvcc_purge_errors_total[10m])) > 3
        labels: {severity: critical}
        annotations:
          summary: 'The local store of {{ $labels.instance }} of Netsy fails'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} couldn''t write its SQLite file. Its disk is full or fails.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsylocalstoreerrors
      - alert: NetsyCertificateExpiring
        expr: (netsy_tls_certificate_not_after_timestamp_seconds or netsy_tls_listener_certificate_not_after_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of {{ $labels.instance }} of Netsy expires soon'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. (With certificates of less than a week, lower this limit.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsycertificateexpiring
      - alert: NetsyCertificateExpiring
        expr: (netsy_tls_certificate_not_after_timestamp_seconds or netsy_tls_listener_certificate_not_after_timestamp_seconds) - time() < 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'The certificate of {{ $labels.instance }} of Netsy expires within a day'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. After that nobody talks to it.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsycertificateexpiring
      - alert: NetsyCAExpiring
        expr: netsy_tls_ca_not_after_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The CA of {{ $labels.instance }} of Netsy expires soon'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the last certificate in the CA file of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. After that it trusts nobody.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsycaexpiring
      - alert: NetsyTLSFilesUnusable
        expr: (netsy_tls_files_unusable or netsy_tls_listener_file_unusable) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The TLS files of {{ $labels.instance }} of Netsy can''t be used'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the files on {{ $labels.instance }}''s disk are no certificate, key and CA that fit; it goes on with the last good ones until they expire. Its log says what is wrong.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsytlsfilesunusable
      - alert: NetsyConnectionsRefused
        expr: sum by (cluster, namespace, job, instance, reason) (rate(netsy_identity_refusals_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of Netsy refuses connections'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} refuses {{ $value | printf "%.1f" }} connections or calls a second for who the other end is ({{ $labels.reason }}).'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/guides/troubleshooting.md#netsyconnectionsrefused
