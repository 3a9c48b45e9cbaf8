# Prometheus alerting rules for Netsy (rule_files): see docs/operate/monitoring.md. Each alert's runbook is the
# section of the same name in docs/reference/alerts.md.
#
# All processes of a cluster must share the same cluster, namespace and job labels, and the job name must
# contain "netsy". deploy/monitoring/prometheus.yml and the chart's PodMonitor meet both requirements. The
# cluster and namespace labels are optional. There are no recording rules, because every query here and in the
# dashboard reads at most a few dozen series.
#
# The followers of an etcd have no Primary and no elector, so they need a job whose name ends in "netsy-follower".
groups:
  - name: netsy-availability
    rules:
      - alert: NetsyAbsent
        expr: absent(netsy_build_info)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No Netsy process is being scraped
          description: 'Prometheus has no metrics from any Netsy process. Either all are down, or the scrape configuration is missing or wrong.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyabsent
      - alert: NetsyTargetDown
        expr: up{job=~".*netsy.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Netsy target {{ $labels.instance }} can''t be scraped'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has not responded on its health port for 2 minutes. The process has exited, is hung or is unreachable.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytargetdown
      - alert: NetsyNoPrimary
        expr: |-
          group by (cluster, namespace, job) (up{job=~".*netsy.*", job!~".*netsy-follower"})
          unless
          group by (cluster, namespace, job) (netsy_node_primary == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Netsy has no Primary
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): there has been no active Primary for a minute. Writes and linearizable reads are unavailable.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynoprimary
      - alert: NetsyTwoPrimaries
        expr: sum by (cluster, namespace, job) (netsy_node_primary) > 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Two Netsy nodes claim to be the Primary
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value }} nodes have claimed to be the active Primary for longer than a failover takes. Only one can acknowledge writes; the other is partitioned from the cluster.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytwoprimaries
      - alert: NetsyNoElector
        expr: |-
          group by (cluster, namespace, job) (up{job=~".*netsy.*", job!~".*netsy-follower"})
          unless
          group by (cluster, namespace, job) (netsy_office_held == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Netsy has no leading elector
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): there has been no leading elector for 2 minutes. The Primary keeps serving, but will not be replaced if it fails.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynoelector
      - alert: NetsyBucketLostHistory
        expr: sum by (cluster, namespace, job) (netsy_node_history_mismatch) > 0
        labels: {severity: critical}
        annotations:
          summary: The Netsy bucket was emptied, rolled back or replaced
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the bucket conflicts with the history on {{ $value }} of the nodes, which have stopped serving. Do not wipe their disks, which hold the data. netsyctl status shows the cause; netsyctl cluster recover rebuilds the bucket from the nodes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybucketlosthistory
      - alert: NetsyLossAccepted
        expr: time() - max by (cluster, namespace, job) (netsy_elector_loss_accepted_timestamp_seconds > 0) < 3600
        labels: {severity: warning}
        annotations:
          summary: Netsy may have lost acknowledged writes
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): within the last hour, the cluster accepted the loss of one or more disks. Acknowledged writes stored only on those disks are lost. netsyctl status shows the affected revisions.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylossaccepted
      - alert: NetsyClusterCannotBegin
        expr: max by (cluster, namespace, job) (netsy_office_origin_refused) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The bucket's contents prevent Netsy from starting
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the elector can''t initialize the cluster because of the bucket''s contents. Check /readyz on the electors for the object and the next step.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyclustercannotbegin
      - alert: NetsyNodeNotReady
        expr: netsy_node_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Netsy node {{ $labels.instance }} is not ready'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has not been able to serve reads and writes for 5 minutes. Its /readyz reports the reason.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodenotready
      - alert: NetsyNodeUnreachable
        expr: max by (cluster, namespace, job) (netsy_elector_nodes{state="unreachable"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The Netsy elector can't reach a node
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the leading elector can''t reach {{ $value }} of the registered nodes. Unreachable nodes are deregistered after elector.deregistration_timeout.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodeunreachable
      - alert: NetsyNodeUnfit
        expr: netsy_node_unfit == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy node has partially failed
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} is excluded from voting and leading because its disk, network or bucket access performs much worse than another node''s. netsyctl status shows which.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodeunfit
      - alert: NetsyNodeDisplaced
        expr: increase(netsy_node_displaced_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Two Netsy processes are using the same node ID'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} found another process registered with its node ID, possibly on a cloned machine. The node_displaced event in its log identifies that process.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodedisplaced
      - alert: NetsyNodeLoading
        expr: netsy_loading_active == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Netsy node {{ $labels.instance }} is slow to load'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has been catching up with the object log for 30 minutes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsynodeloading
      - alert: NetsyRequestsFailing
        expr: |-
          sum by (cluster, namespace, job) (rate(grpc_server_handled_total{grpc_service=~"etcdserverpb.+", grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal|DataLoss"}[5m]))
          /
          sum by (cluster, namespace, job) (rate(grpc_server_handled_total{grpc_service=~"etcdserverpb.+"}[5m]))
          > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Requests to Netsy are failing
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | humanizePercentage }} of client requests failed with a server error in the last 5 minutes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyrequestsfailing
  - name: netsy-writes
    rules:
      - alert: NetsyWritesSlow
        expr: histogram_quantile(0.99, sum by (cluster, namespace, job, le) (rate(netsy_primary_commit_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes to Netsy are slow
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): p99 commit latency is {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywritesslow
      - alert: NetsyWritesRefused
        expr: sum by (cluster, namespace, job, reason) (rate(netsy_primary_refused_writes_total{reason=~"no_space|queue_full|quota"}[5m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Netsy is rejecting writes
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the Primary is rejecting {{ $value | printf "%.1f" }} writes per second ({{ $labels.reason }}). no_space: the upload backlog is full. queue_full: writes are arriving faster than they can be committed. quota: the data has reached quota_mb.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywritesrefused
      - alert: NetsyQuotaNear
        expr: max by (cluster, namespace, job) (netsy_node_db_in_use_bytes / (netsy_primary_quota_bytes > 0)) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The Netsy database is near its quota
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | humanizePercentage }} of quota_mb is in use. Puts are rejected once the quota is reached.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyquotanear
      - alert: NetsyTenantQuotaNear
        expr: max by (cluster, namespace, job) (netsy_primary_tenant_in_use_bytes / netsy_primary_tenant_quota_bytes) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A Netsy tenant is near its quota
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): a role is using {{ $value | humanizePercentage }} of its quota. Puts from its users are rejected once the quota is reached. netsyctl cluster quota list names it.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytenantquotanear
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
          summary: Netsy has fallen back from quorum to object storage commits
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): all writes have committed through object storage for 10 minutes, although quorum commits were in use within the last 3 days. Too few voters are following the Primary. Writes are slower, but no data is at risk. (This is expected after setting replication.quorum to 0.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsydurabilitydegraded
      - alert: NetsyQuorumFallbacks
        expr: sum by (cluster, namespace, job) (increase(netsy_primary_quorum_fallbacks_total{reason="receipts_late"}[30m])) > 5
        labels: {severity: warning}
        annotations:
          summary: Netsy quorum writes are timing out repeatedly
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): writes fell back to object storage {{ $value | printf "%.0f" }} times in 30 minutes because acknowledgements did not arrive within replication.quorum_timeout. A follower''s disk or network is slow.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyquorumfallbacks
      - alert: NetsyObjectLogBehind
        expr: max by (cluster, namespace, job) (netsy_primary_unlogged_oldest_age_seconds) > 300
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Netsy uploads to object storage are delayed
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the oldest write not yet in the object log is {{ $value | humanizeDuration }} old. It is stored only on the disks of a majority of nodes. (Raise this threshold if replication.chunk_buffer.threshold_age_minutes is above 4.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectlogbehind
      - alert: NetsyObjectLogBehind
        expr: min by (cluster, namespace, job) (netsy_primary_unlogged_time_left_seconds) < 3600
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Netsy will soon reject writes because uploads to object storage have stalled'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): unless uploads resume, puts will be rejected in about {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectlogbehind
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
          summary: A Netsy node is not following the Primary
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the Primary has fewer healthy followers ({{ $value }}) than there are other registered nodes.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyfollowermissing
      - alert: NetsyReplicationLag
        expr: netsy_replica_lag_revisions > 5000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Netsy node {{ $labels.instance }} is lagging'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} is {{ $value | humanize }} revisions behind the Primary. Its serializable reads and watches lag by the same amount.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyreplicationlag
      - alert: NetsyReceiptsOld
        expr: max by (cluster, namespace, job) (avg_over_time(netsy_primary_follower_receipt_age_seconds[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy follower is slow to acknowledge writes
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the time since the slowest follower''s last acknowledgement averaged {{ $value | humanizeDuration }} over 5 minutes. If it exceeds replication.quorum_timeout, writes fall back to object storage. (Raise this threshold if heartbeat_interval is above 1 s.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyreceiptsold
  - name: netsy-elections
    rules:
      - alert: NetsyElectionsFrequent
        expr: max by (cluster, namespace, job) (changes(netsy_node_epoch[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: The Netsy Primary is changing frequently
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the epoch changed {{ $value }} times in the last hour. Each change interrupts writes for a second or more.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyelectionsfrequent
      - alert: NetsyElectionsFailing
        expr: sum by (cluster, namespace, job) (increase(netsy_elector_elections_total{result="failed"}[5m])) > 20
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Netsy elections are failing
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | printf "%.0f" }} election attempts failed in the last 5 minutes. Check the elector''s log for the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyelectionsfailing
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
          summary: 'Object storage requests from Netsy instance {{ $labels.instance }} are failing'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | humanizePercentage }} of object storage requests from {{ $labels.instance }} are failing or have an unknown outcome.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectstoreerrors
      - alert: NetsyObjectStoreSlow
        expr: histogram_quantile(0.90, sum by (cluster, namespace, job, op, le) (rate(netsy_objectstore_operation_duration_seconds_bucket{op=~"get|put"}[5m]))) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Netsy requests to object storage are slow
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): p90 latency of {{ $labels.op }} operations is {{ $value | humanizeDuration }}.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectstoreslow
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
          summary: Netsy history is not being compacted
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): history compaction has been blocked by watches for more than 30 minutes, or has failed more than 3 times in an hour. Disk usage on the nodes will grow until it succeeds.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyhistorynotcompacted
      - alert: NetsyCompactorFailing
        expr: sum by (cluster, namespace, job) (increase(netsy_compactor_passes_total{result="failed"}[1h])) > 2
        labels: {severity: warning}
        annotations:
          summary: The Netsy compactor is failing
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value | printf "%.0f" }} compactor passes failed in the last hour. Check the compactor''s log for the object and the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycompactorfailing
      - alert: NetsyJobFailed
        expr: max by (cluster, namespace, job, task) (netsy_job_state{state="failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy job has failed
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the last run of the {{ $labels.task }} failed. netsyctl status shows the error.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyjobfailed
      - alert: NetsyJobOverdue
        expr: max by (cluster, namespace, job, task) (netsy_job_state{state=~"overdue|never_ran"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A Netsy job is overdue
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the {{ $labels.task }} has missed its schedule, or has never run. Check its timer, CronJob or service, and its log.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyjoboverdue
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
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): no compactor pass has succeeded for 2 hours, the newest snapshot is more than a day and a million revisions old, or no snapshot exists. New nodes take increasingly long to load, and no bucket space is reclaimed.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsysnapshottooold
      - alert: NetsyBackupLagging
        expr: min by (cluster, namespace, job) (netsy_backup_lag_seconds) > 120
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Netsy's second bucket is lagging
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the second bucket was last up to date {{ $value | humanizeDuration }} ago. Later writes would be lost if the cluster''s bucket and nodes were destroyed.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybackuplagging
      - alert: NetsyBackupFailing
        expr: sum by (cluster, namespace, job, stage) (increase(netsy_backup_failures_total{stage!="log"}[90m])) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: Maintenance of Netsy's second bucket is failing
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the copier''s "{{ $labels.stage }}" stage has been failing for 2 hours. The backup is still valid, but may lack snapshots or pins, or keep growing. Check the copier''s log for the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybackupfailing
      - alert: NetsyBucketUnrestorable
        expr: max by (cluster, namespace, job) (netsy_bucket_unrestorable) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The Netsy bucket cannot be restored
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): objects are missing or damaged, and the nodes have not repaired them. Preserve every node''s disk, and run netsyctl status.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybucketunrestorable
      - alert: NetsyBackupUnrestorable
        expr: max by (cluster, namespace, job) (netsy_backup_unrestorable) > 0
        for: 90m
        labels: {severity: warning}
        annotations:
          summary: Netsy's second bucket cannot be restored
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): objects in the second bucket are missing or damaged, and copying them again has not repaired it.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybackupunrestorable
      - alert: NetsyLifecycleRule
        expr: max by (cluster, namespace, job, bucket) (netsy_objectstore_hazard{kind!="credentials"} > 0 or netsy_job_hazard{kind!="credentials"} > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A lifecycle rule endangers the objects of Netsy
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): needed objects of the {{ $labels.bucket }} bucket will be deleted, or are archived. Run netsyctl status.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylifecyclerule
      - alert: NetsyCredentialsNotRenewed
        expr: max by (cluster, namespace, job, bucket) (netsy_objectstore_hazard{kind="credentials"} > 0 or netsy_job_hazard{kind="credentials"} > 0)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Netsy cannot renew its credentials
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): requests to the {{ $labels.bucket }} bucket will fail when the credentials expire. Run netsyctl status for the process, the cause and the time left.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycredentialsnotrenewed
      - alert: NetsyBucketUnchecked
        expr: sum by (cluster, namespace, job) (increase(netsy_bucket_check_failures_total[5h])) > 0
        for: 8h
        labels: {severity: warning}
        annotations:
          summary: The Netsy bucket is not being checked
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): bucket checks keep failing, so damage may go undetected. See the bucket_check_failed event for the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsybucketunchecked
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
          summary: The Netsy bucket contains damaged objects
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the bucket contains corrupt snapshots or chunks. Run netsyctl bucket verify and restore the affected objects. Do not wipe any node until then.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyobjectsdamaged
  - name: netsy-encryption
    rules:
      - alert: NetsyEncryptionPending
        expr: max by (cluster, namespace, job) (netsy_keyring_pending) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Netsy has a master key but is not encrypting
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): new files in the bucket are still unencrypted after an hour. netsyctl status shows which process lacks the key.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyencryptionpending
      - alert: NetsyKeyringChanged
        expr: |-
          sum by (cluster, namespace, job) (increase(netsy_keyring_restored_total[1h])) > 0
          or
          max by (cluster, namespace, job) (netsy_keyring_fault) > 0
        labels: {severity: critical}
        annotations:
          summary: The Netsy keyring changed unexpectedly
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): keyring.json in the bucket was deleted, damaged or replaced. Running processes still have their keys. Do not restart any process or wipe any node until netsyctl status reports no problems.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsykeyringchanged
  - name: netsy-nodes
    rules:
      - alert: NetsySlowWatchers
        expr: netsy_watch_lagging_watchers > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Watches on Netsy node {{ $labels.instance }} are lagging'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $value }} watches on {{ $labels.instance }} have been lagging for 15 minutes. Their clients are reading too slowly, or the node is overloaded.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyslowwatchers
      - alert: NetsyWatchesWaiting
        expr: netsy_watch_memory_wait_seconds > 30
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Watches on Netsy node {{ $labels.instance }} wait for memory'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): a watch on {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for memory that slow clients hold, and gets no events meanwhile.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsywatcheswaiting
      - alert: NetsyCopiesDiffer
        expr: netsy_node_copy_disputed > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The data on Netsy node {{ $labels.instance }} may be incorrect'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the data on {{ $labels.instance }} differs from another node''s, and has not been confirmed against the bucket. Preserve all data directories.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycopiesdiffer
      - alert: NetsyCommittedWritesLost
        expr: netsy_node_committed_revisions_set_aside > 0
        labels: {severity: critical}
        annotations:
          summary: 'Netsy node {{ $labels.instance }} holds writes that the cluster has lost'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} has set aside committed writes that the cluster lacks. Its data directory may hold their only copy.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycommittedwriteslost
      - alert: NetsyDiskFilling
        expr: netsy_node_disk_free_bytes / netsy_node_disk_size_bytes < 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of Netsy node {{ $labels.instance }} is filling'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): only {{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} is free. Puts are rejected once the Primary''s disk is nearly full.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsydiskfilling
      - alert: NetsyLocalStoreErrors
        expr: |-
          sum by (cluster, namespace, job, instance) (increase(netsy_mvcc_append_errors_total[10m])) > 0
          or
          sum by (cluster, namespace, job, instance) (increase(netsy_mvcc_purge_errors_total[10m])) > 3
        labels: {severity: critical}
        annotations:
          summary: 'The local store on Netsy node {{ $labels.instance }} is failing'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} could not write to its SQLite file. Its disk is full or failing.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylocalstoreerrors
      - alert: NetsyCertificateExpiring
        expr: (netsy_tls_certificate_not_after_timestamp_seconds or netsy_tls_listener_certificate_not_after_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The certificate of Netsy instance {{ $labels.instance }} expires soon'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. (Lower this threshold if your certificates are valid for less than a week.)'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring
      - alert: NetsyCertificateExpiring
        expr: (netsy_tls_certificate_not_after_timestamp_seconds or netsy_tls_listener_certificate_not_after_timestamp_seconds) - time() < 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'The certificate of Netsy instance {{ $labels.instance }} expires within a day'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. New TLS connections that use it will then fail.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycertificateexpiring
      - alert: NetsyCAExpiring
        expr: netsy_tls_ca_not_after_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The CA certificate on Netsy instance {{ $labels.instance }} expires soon'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the last certificate in the CA file on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. The process will then be unable to verify any certificate.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsycaexpiring
      - alert: NetsyTLSFilesUnusable
        expr: (netsy_tls_files_unusable or netsy_tls_listener_file_unusable) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The TLS files on Netsy instance {{ $labels.instance }} are unusable'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the TLS files on {{ $labels.instance }} do not form a valid set of certificate, key and CA. The process keeps using the last valid set until it expires. Check its log for the cause.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsytlsfilesunusable
      - alert: NetsyClientCertificateExpiring
        expr: netsy_client_certificates_due > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A client of Netsy node {{ $labels.instance }} needs a new certificate'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the certificate of a client of {{ $labels.instance }} has expired, or soon will. The client then cannot connect again.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyclientcertificateexpiring
      - alert: NetsyListenerNearLimit
        expr: netsy_client_listener_connections / netsy_client_listener_connections_limit >= 0.9
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'A client listener of Netsy node {{ $labels.instance }} is nearly full'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): a client listener of {{ $labels.instance }} has at least 90% of the connections that it allows. At the limit, new clients wait.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsylistenernearlimit
      - alert: NetsyConnectionsRefused
        expr: sum by (cluster, namespace, job, instance, reason) (rate(netsy_identity_refusals_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Netsy instance {{ $labels.instance }} is rejecting connections'
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): {{ $labels.instance }} is rejecting {{ $value | printf "%.1f" }} connections or calls per second because of failed identity checks ({{ $labels.reason }}).'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyconnectionsrefused
  - name: netsy-following
    rules:
      - alert: NetsyEtcdBackupLagging
        expr: min by (cluster, namespace, job) (netsy_follower_lag_seconds) > 120
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Netsy's backup of etcd is lagging
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): the bucket was last up to date {{ $value | humanizeDuration }} ago. Later writes would be lost with etcd, and those that etcd compacts meanwhile become a gap in the history.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackuplagging
      - alert: NetsyEtcdBackupStopped
        expr: max by (cluster, namespace, job) (netsy_follower_stopped) > 0
        labels: {severity: warning}
        annotations:
          summary: Netsy's backup of etcd has stopped
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): etcd contradicts the bucket, probably because it was restored. Nothing is copied until you follow it into a new prefix.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackupstopped
      - alert: NetsyEtcdBackupDamaged
        expr: max by (cluster, namespace, job) (netsy_follower_damaged) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Netsy's backup of etcd can't be restored
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): objects are missing or damaged, and the follower has not replaced them yet.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackupdamaged
      - alert: NetsyEtcdBackupUpkeepFailing
        expr: max by (cluster, namespace, job) (netsy_follower_upkeep_failing) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The upkeep of Netsy's backup of etcd is failing
          description: 'Netsy{{ with $labels.cluster }} {{ . }}{{ end }} ({{ $labels.job }}): writes are still copied, but the bucket is not checked or compacted, or has old users.'
          runbook_url: https://github.com/netsy-io/netsy/blob/main/docs/reference/alerts.md#netsyetcdbackupupkeepfailing
