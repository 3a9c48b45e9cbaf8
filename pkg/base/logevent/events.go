// Package logevent defines the event names for programs that process Netsy's logs. Every line at info level or above
// has an "event" field with one of these names. Names are stable, but messages may change. Tests ensure that all
// packages use these constants, and that docs/reference/events.md matches their comments.
package logevent

// A node's state.
const (
	// NodeServing: The node is serving its ports.
	NodeServing = "node_serving"
	// MemoryChosen: A starting node reports its value cache size, its response budget and its memory limit.
	MemoryChosen = "memory_chosen"
	// SlowClientDropped: A client was disconnected because it didn't read a large response while other requests were
	// waiting for memory.
	SlowClientDropped = "slow_client_dropped"
	// WatchesWaiting: Watches have waited over 30 s for memory that slow clients hold. Logged once a minute.
	WatchesWaiting = "watches_waiting"
	// SlowRequest: A request for keys or leases took too long. The fields show where the time went.
	SlowRequest = "slow_request"
	// ListenerFull: A client listener has all the connections that it allows, so new clients wait.
	ListenerFull = "listener_full"
	// ListenerOpen: A client listener or a metrics listener was opened.
	ListenerOpen = "listener_open"
	// NodeStopping: The node is stopping and handing over its roles.
	NodeStopping = "node_stopping"
	// NodeAsleep: No client was connected for NETSY_SLEEP_AFTER, so the node stops until the next client connects.
	NodeAsleep = "node_asleep"
	// NodeKeptAwake: No client was connected for NETSY_SLEEP_AFTER, but the node is still needed; see reason.
	NodeKeptAwake = "node_kept_awake"
	// DataChecking: A starting node has been checking its local copy for several seconds.
	DataChecking = "data_checking"
	// DataConverting: A starting node is converting a data directory written by an earlier version. Logged every few
	// seconds.
	DataConverting = "data_converting"
	// KeysReading: A node has been loading the keys of its local copy into memory for several seconds.
	KeysReading = "keys_reading"
	// DataSetAside: The local copy can't be trusted, and was moved aside.
	DataSetAside = "data_set_aside"
	// DataUnlinked: The database of a running node was deleted, moved or replaced. The node uploads its writes, and exits.
	DataUnlinked = "data_unlinked"
	// RecordsSetAside: Records that the cluster's history may lack were copied to a file before their removal.
	RecordsSetAside = "records_set_aside"
	// CommittedSetAside: Records that were set aside had been committed, so the cluster has lost acknowledged writes.
	CommittedSetAside = "committed_set_aside"
	// CopyCompared: The comparison of the local copy with the other nodes' copies has a new result.
	CopyCompared = "copy_compared"
	// CopyReloading: The node is restarting with an empty copy, because its copy was damaged, full or divergent.
	CopyReloading = "copy_reloading"
	// AsideEmptied: A damaged file that had been set aside was emptied, because the disk is full.
	AsideEmptied = "aside_emptied"
	// ReplacedSetAside: A restore has replaced the node's cluster, so its old data was moved into a directory that you may
	// delete.
	ReplacedSetAside = "replaced_set_aside"
	// NewIncarnation: The data directory may be an older copy: the node joins as a new voter.
	NewIncarnation = "new_incarnation"
	// HistoryMismatch: The bucket was emptied, rolled back or replaced. The node serves no requests until it is
	// repaired.
	HistoryMismatch = "history_mismatch"
	// HistoryAgrees: The bucket holds this node's history again.
	HistoryAgrees = "history_agrees"
	// NodeDisplaced: Another process is using this node's id, so one of the two exits.
	NodeDisplaced = "node_displaced"
	// NodeMoved: A node is starting with addresses that differ from its registration.
	NodeMoved = "node_moved"
	// ClusterAwaited: The bucket is empty, so the process waits. Its name may be mistyped; otherwise, run `netsyctl init`.
	ClusterAwaited = "cluster_awaited"
	// PeersElsewhere: A new node running as etcd is waiting, because members of --initial-cluster are running without
	// using its bucket.
	PeersElsewhere = "peers_elsewhere"
	// OldNode: The process waits, because a node of a release before 0.11.0 is running.
	OldNode = "old_node"
	// PeerUnreachable: This node is still joining or isn't ready, and hasn't reached another node for 3 s. Logged once for each outage of that node.
	PeerUnreachable = "peer_unreachable"
	// NoElector: No elector reaches this node, and writes aren't served.
	NoElector = "no_elector"
	// StoreDegraded: The local disk can't be written or read, or hangs.
	StoreDegraded = "store_degraded"
	// DiskRecovered: The local disk works again.
	DiskRecovered = "disk_recovered"
	// DiskSlow: Small writes to the local disk have been slow for some seconds.
	DiskSlow = "disk_slow"
	// NodeUnfit: The node's disk, network or bucket access performs much worse than another node's, so it doesn't
	// lead. Unless the resource is the bucket, it doesn't vote either.
	NodeUnfit = "node_unfit"
	// NodeFit: The resource that made the node unfit works again.
	NodeFit = "node_fit"
	// StorageDegraded: This node can't use object storage, and can't be elected.
	StorageDegraded = "storage_degraded"
	// StorageRecovered: This node can use object storage again.
	StorageRecovered = "storage_recovered"
	// WritesWait: Writes are blocked or refused because of object storage.
	WritesWait = "writes_wait"
	// WritesResumed: Writes are no longer blocked.
	WritesResumed = "writes_resumed"
	// QuotaReached: The data has reached quota_mb, and puts are refused.
	QuotaReached = "quota_reached"
	// QuotaRoom: The data is below the quota again, and puts are accepted.
	QuotaRoom = "quota_room"
	// UsersChanged: A user or role was changed through this node, or authentication was enabled or disabled.
	UsersChanged = "users_changed"
	// MembersChanged: A member was added, updated, promoted or removed through this node.
	MembersChanged = "members_changed"
	// MemberRemoved: This node was removed from the cluster, and stops.
	MemberRemoved = "member_removed"
	// RoleQuotaChanged: A role's quota was changed or removed.
	RoleQuotaChanged = "role_quota_changed"
	// StoreClosedToWrites: The local database accepts no more writes, because its state on disk is unknown.
	StoreClosedToWrites = "store_closed_to_writes"
	// PurgeFailed: Superseded records could not be removed from the local copy.
	PurgeFailed = "purge_failed"
	// ClusterStateRefused: An elector of another cluster called this node.
	ClusterStateRefused = "cluster_state_refused"
	// WatchStreamEnded: A watch stream failed on this node. The client resumes on a new stream.
	WatchStreamEnded = "watch_stream_ended"
)

// The Primary.
const (
	// PrimaryStarting: This node was elected and is taking over.
	PrimaryStarting = "primary_starting"
	// PrimaryActive: This node is the active Primary.
	PrimaryActive = "primary_active"
	// PrimaryStartFailed: This node was elected, but could not become active.
	PrimaryStartFailed = "primary_start_failed"
	// PrimaryEnded: This node's term has ended; see reason.
	PrimaryEnded = "primary_ended"
	// PrimaryDrainFailed: A term ended before the hand-over was complete, or the log's end could not be recorded.
	PrimaryDrainFailed = "primary_drain_failed"
	// StopWaits: A stopping node is waiting until the cluster no longer needs its disk; at_risk describes the data that
	// depends on it.
	StopWaits = "stop_waits"
	// VoterLeft: No Primary could remove this stopping voter, so it uploaded its records and removed itself.
	VoterLeft = "voter_left"
	// PrimarySteppingDown: This node is stepping down on request.
	PrimarySteppingDown = "primary_stepping_down"
	// PrimaryStepDownFailed: This node was asked to hand over, but did not.
	PrimaryStepDownFailed = "primary_step_down_failed"
	// PreflightAdopt: A starting Primary took over a chunk of an older term.
	PreflightAdopt = "preflight_adopt"
	// PreflightUpload: A starting Primary is uploading records that existed only on nodes.
	PreflightUpload = "preflight_upload"
	// PreflightDeferred: A starting Primary has a long backlog, and will upload it while it serves.
	PreflightDeferred = "preflight_deferred"
	// PreflightSealed: A starting Primary has sealed the object log against earlier Primaries.
	PreflightSealed = "preflight_sealed"
	// WritesLost: Acknowledged writes may have been lost with an abandoned disk or chunk. The line lists the revisions.
	WritesLost = "writes_lost"
	// SkippingRevisions: After a loss, the new Primary is skipping the revisions that clients may have seen.
	SkippingRevisions = "skipping_revisions"
	// LeaseExpiryFailed: The keys of an expired lease could not be deleted.
	LeaseExpiryFailed = "lease_expiry_failed"
)

// Commits.
const (
	// PathSwitch: Commits have switched from a quorum back to object storage; see reason.
	PathSwitch = "path_switch"
	// Durability: The durability mode or the set of voters has changed.
	Durability = "durability"
	// LossWindow: This node acknowledges writes from its own disk, so losing the disk loses up to durability.window of
	// writes.
	LossWindow = "loss_window"
	// DurabilityRetry: A change of durability could not be written to cluster.json.
	DurabilityRetry = "durability_retry"
	// ReservationFailed: No more revisions could be reserved for an outage of the bucket.
	ReservationFailed = "reservation_failed"
	// ObjectLogRetry: An object log request to object storage failed, and is being retried.
	ObjectLogRetry = "objectlog_retry"
	// ObjectLogResend: A chunk may not have been stored, and is sent again.
	ObjectLogResend = "objectlog_resend"
)

// Replication.
const (
	// Following: This node is following the Primary.
	Following = "following"
	// FollowFailed: This node failed to follow the Primary.
	FollowFailed = "follow_failed"
	// FollowerJoined: A replica started following this Primary.
	FollowerJoined = "follower_joined"
	// HistoryAdopted: Before its election, this node copied the newest records from a node that can't lead.
	HistoryAdopted = "history_adopted"
	// FollowerLeft: A replica's stream to this Primary ended.
	FollowerLeft = "follower_left"
	// Truncated: Local records that the Primary doesn't have were removed.
	Truncated = "truncated"
	// CopiesConflict: This copy contradicts the Primary's. Nothing was changed: keep the disk, and report it.
	CopiesConflict = "copies_conflict"
	// ForwardBroken: The stream that forwards requests to the Primary broke.
	ForwardBroken = "forward_broken"
	// ForwardNotOpened: The Primary can't be reached to forward requests.
	ForwardNotOpened = "forward_not_opened"
)

// Elections and electors.
const (
	// ElectorTookOffice: This elector became the leader.
	ElectorTookOffice = "elector_took_office"
	// ElectorOfficeEnded: This elector is no longer the leader.
	ElectorOfficeEnded = "elector_office_ended"
	// ElectorLeftOffice: Another elector is the leader.
	ElectorLeftOffice = "elector_left_office"
	// ElectorChallenged: This elector reaches more of the cluster than the leading one, and has asked it to hand over.
	ElectorChallenged = "elector_challenged"
	// PrimaryOutOfReach: Calls between the Primary and most nodes fail or are slow, so the elector replaces it.
	PrimaryOutOfReach = "primary_out_of_reach"
	// PrimaryUnfit: The Primary's disk or bucket access performs much worse than another node's, so the elector is
	// replacing it.
	PrimaryUnfit = "primary_unfit"
	// ElectorStandsAside: The elector's machine is unfit, so it leaves the lock to the other electors.
	ElectorStandsAside = "elector_stands_aside"
	// ElectorOfficeFailed: This elector failed to take over as leader.
	ElectorOfficeFailed = "elector_office_failed"
	// ElectorOriginRefused: The bucket's contents prevent the cluster from being initialized.
	ElectorOriginRefused = "elector_origin_refused"
	// ElectorBootstrapLate: bootstrap.netsy is ignored, because the cluster already has a history.
	ElectorBootstrapLate = "elector_bootstrap_late"
	// ElectorHeldUp: An elector is blocked from performing a pending action.
	ElectorHeldUp = "elector_held_up"
	// ElectionReign: An election has begun a new epoch.
	ElectionReign = "election_reign"
	// ElectionDone: An election has made a node Primary. The field rule says why the previous term has ended.
	ElectionDone = "election_done"
	// LossAccepted: The elector accepted the loss of disks, after durability.accept_loss_after or
	// durability.accept_quorum_loss_after.
	LossAccepted = "loss_accepted"
	// ElectionUntold: A new Primary has not been notified of its election yet.
	ElectionUntold = "election_untold"
	// ElectionWish: An election was triggered by a hand-over request.
	ElectionWish = "election_wish"
	// LeaderLockTaken: This process acquired the leader lock for its role.
	LeaderLockTaken = "leader_lock_taken"
	// LeaderLockLost: The lock was lost.
	LeaderLockLost = "leader_lock_lost"
	// LeaderLockMissed: Another process took the lock first.
	LeaderLockMissed = "leader_lock_missed"
	// LeaderLockReleased: The lock was released.
	LeaderLockReleased = "leader_lock_released"
	// LeaderLockHandedOver: The lock was given to an elector that reaches more of the cluster.
	LeaderLockHandedOver = "leader_lock_handed_over"
	// LeaderLockNotReleased: The lock could not be released, and will expire.
	LeaderLockNotReleased = "leader_lock_not_released"
	// LeaderLockRenewalFailed: The lock could not be renewed.
	LeaderLockRenewalFailed = "leader_lock_renewal_failed"
	// LeaderLockUnreadable: The lock could not be read.
	LeaderLockUnreadable = "leader_lock_unreadable"
)

// Membership.
const (
	// RegisterRetry: A node's registration could not be written or checked.
	RegisterRetry = "register_retry"
	// NodeBack: A node that was to be deregistered has registered again.
	NodeBack = "node_back"
	// NodeDeregistered: A node that left, or was gone too long, was deregistered.
	NodeDeregistered = "node_deregistered"
	// ElectorNodeLost: The elector has lost contact with a node.
	ElectorNodeLost = "elector_node_lost"
	// VoterRemovalAsked: The Primary is asked to remove a voter that is gone.
	VoterRemovalAsked = "voter_removal_asked"
	// VoterRemovalFailed: A voter was not removed.
	VoterRemovalFailed = "voter_removal_failed"
)

// Loading.
const (
	// ClusterOrigin: The cluster's initial history has been determined.
	ClusterOrigin = "cluster_origin"
	// ClusterOriginProgress: The cluster's initial history is being read.
	ClusterOriginProgress = "cluster_origin_progress"
	// ClusterOriginPromoted: bootstrap.netsy became the first snapshot.
	ClusterOriginPromoted = "cluster_origin_promoted"
	// SnapshotLoading: A snapshot or a long log is being loaded.
	SnapshotLoading = "snapshot_loading"
	// SnapshotLoaded: A snapshot replaced the local copy.
	SnapshotLoaded = "snapshot_loaded"
	// SnapshotDamaged: A snapshot can't be read; an older one is used.
	SnapshotDamaged = "snapshot_damaged"
	// SnapshotRetry: A snapshot request to object storage failed, and is being retried.
	SnapshotRetry = "snapshot_retry"
	// LoadingTruncate: Local records that the object log lacks are removed.
	LoadingTruncate = "loading_truncate"
	// LoadingAgain: The bucket changed during loading, so loading restarted.
	LoadingAgain = "loading_again"
	// CaughtUp: The local copy has caught up with the object log.
	CaughtUp = "caught_up"
	// LoadAheadFailed: A node with an empty disk could not load the object log before an election, and will load it
	// afterwards.
	LoadAheadFailed = "load_ahead_failed"
	// LogLoaded: A replica, or a node that starts with an empty disk, has loaded the object log.
	LogLoaded = "log_loaded"
)

// Compaction of history, and compactors.
const (
	// Compaction: History before a revision is compacted.
	Compaction = "compaction"
	// CompactionBlocked: Watches that are far behind hold back compaction.
	CompactionBlocked = "compaction_blocked"
	// CompactionForced: Watches that held back compaction were cancelled.
	CompactionForced = "compaction_forced"
	// CompactionFailed: History could not be compacted.
	CompactionFailed = "compaction_failed"
	// EmptyRevisions: The Primary of an idle cluster wrote revisions that clients don't see, because a snapshot under a new data key needs one.
	EmptyRevisions = "empty_revisions"
	// CompactorPass: A compactor finished a pass.
	CompactorPass = "compactor_pass"
	// CompactorOvertaken: Another compactor finished first, so the pass restarted.
	CompactorOvertaken = "compactor_overtaken"
	// CompactorFreeing: Superseded objects are being freed.
	CompactorFreeing = "compactor_freeing"
	// CompactorStep: One object was freed or skipped.
	CompactorStep = "compactor_step"
	// SnapshotMerging: A snapshot is being built.
	SnapshotMerging = "snapshot_merging"
	// SnapshotPublishing: A snapshot is being uploaded and read back.
	SnapshotPublishing = "snapshot_publishing"
	// SnapshotVerifying: A snapshot is being verified before the objects that it supersedes are freed.
	SnapshotVerifying = "snapshot_verifying"
	// SnapshotWritten: A snapshot was written and verified.
	SnapshotWritten = "snapshot_written"
	// SnapshotCorrupt: A snapshot is corrupt; the one before it is used.
	SnapshotCorrupt = "snapshot_corrupt"
	// BucketDamaged: A check found a missing or damaged object in the bucket or its copy.
	BucketDamaged = "bucket_damaged"
	// BucketMended: A snapshot from a node's disk has made the latest state restorable again.
	BucketMended = "bucket_mended"
	// BucketCheckFailed: A check or repair of the bucket or its copy did not finish, and will be retried.
	BucketCheckFailed = "bucket_check_failed"
	// VerifyAgain: Snapshots changed during verification of a bucket, so verification restarted.
	VerifyAgain = "verify_again"
)

// Certificates and identities.
const (
	// TLSReloaded: New TLS files are in use.
	TLSReloaded = "tls_reloaded"
	// TLSReloadRefused: New TLS files are invalid, so the last valid ones remain in use.
	TLSReloadRefused = "tls_reload_refused"
	// TLSReloadRecovered: The TLS files on disk match those in use again.
	TLSReloadRecovered = "tls_reload_recovered"
	// TLSHostMissing: A new certificate lacks the node's advertised host: etcd clients refuse it.
	TLSHostMissing = "tls_host_missing"
	// TrustPublished: This process wrote its certificate to the bucket's trust/.
	TrustPublished = "trust_published"
	// TrustSwept: This node deleted the certificate of a node that has not been registered for a minute.
	TrustSwept = "trust_swept"
	// TrustIgnored: An object in trust/ is ignored, because it is not the certificate that its key names.
	TrustIgnored = "trust_ignored"
	// IdentityRefused: A certificate was rejected, or is not authorized for the request.
	IdentityRefused = "identity_refused"
	// WrongScheme: A client speaks TLS to a listener without TLS, or plain text to one with TLS.
	WrongScheme = "wrong_scheme"
)

// Encryption.
const (
	// MasterKeyAwaited: A starting process is waiting for its KMS; see error.
	MasterKeyAwaited = "master_key_awaited"
	// EncryptionPending: This process has a key, but files are still unencrypted; reason names the process that has
	// none.
	EncryptionPending = "encryption_pending"
	// DataKeyActive: This process encrypts new files with this data key.
	DataKeyActive = "data_key_active"
	// KeyringRestored: The bucket's keyring was missing, damaged or outdated, and this process restored it from its own
	// copy.
	KeyringRestored = "keyring_restored"
	// KeyringFault: The keyring can't be read, written or trusted. The process continues with the keys that it has.
	KeyringFault = "keyring_fault"
)

// The status page.
const (
	// StatusPageBlind: The status page can't read the bucket.
	StatusPageBlind = "status_page_blind"
	// StatusPageFailed: The status page could not be rendered.
	StatusPageFailed = "status_page_failed"
)

// The process itself.
const (
	// ProcessStarting: A process is starting. The line includes its version, cluster and settings.
	ProcessStarting = "process_starting"
	// AddressChosen: A starting process reports the addresses that it advertises.
	AddressChosen = "address_chosen"
	// AddressChanged: The machine has a new address, so the server starts again within its process.
	AddressChanged = "address_changed"
	// ProcessReady: A process is ready for the first time since its start.
	ProcessReady = "process_ready"
	// CredentialsChanged: The bucket's credential files changed, and were reloaded.
	CredentialsChanged = "credentials_changed"
	// CredentialsUnusable: The bucket's credential files changed and are unusable, so the previous credentials remain
	// in use.
	CredentialsUnusable = "credentials_unusable"
	// HazardFound: A lifecycle rule will delete needed objects or has archived them, or credentials can't be renewed.
	HazardFound = "hazard_found"
	// HazardEnded: What hazard_found reported no longer applies.
	HazardEnded = "hazard_ended"
	// DefectFound: The bucket, or a proxy before it, mishandles a kind of request that the cluster will need later.
	DefectFound = "defect_found"
	// DefectEnded: What defect_found reported no longer applies.
	DefectEnded = "defect_ended"
	// StorageAwaited: A starting process is waiting for object storage, which is slow or failing; see error for a
	// failure.
	StorageAwaited = "storage_awaited"
	// DeleteRefused: Object storage refuses to delete the test object that each start writes under probe/.
	DeleteRefused = "delete_refused"
	// SettingIgnored: A setting of etcd has no meaning in Netsy.
	SettingIgnored = "setting_ignored"
	// SettingReplaced: Netsy achieves the purpose of an etcd security setting in a different way.
	SettingReplaced = "setting_replaced"
	// SettingDoubtful: A setting is probably wrong or unsafe.
	SettingDoubtful = "setting_doubtful"
	// SettingFollowed: The process uses a value that the cluster's bucket records.
	SettingFollowed = "setting_followed"
	// SettingsUnreachable: The cluster's settings can't be read or recorded, so the last known ones stay in use.
	SettingsUnreachable = "settings_unreachable"
	// RetentionUnknown: The bucket doesn't record the retention yet, so a compactor without a cluster file deletes no
	// history.
	RetentionUnknown = "retention_unknown"
	// BucketCreated: The bucket's directory was missing, so an empty cluster is created there.
	BucketCreated = "bucket_created"
	// ProcessFailed: A process is exiting because of a fatal error.
	ProcessFailed = "process_failed"
	// StartWaits: An embedded member isn't serving requests yet, so Start has not returned.
	StartWaits = "start_waits"
	// StartGivenUp: A process was asked to stop during startup, and is exiting.
	StartGivenUp = "start_given_up"
	// ManagerUntold: The service manager could not be notified of readiness.
	ManagerUntold = "manager_untold"
)

// A second bucket, and a move.
const (
	// BackupStarted: This process keeps a copy in a second bucket.
	BackupStarted = "backup_started"
	// BackupFailed: Copying failed and will be retried.
	BackupFailed = "backup_failed"
	// BackupResumed: Copying works again.
	BackupResumed = "backup_resumed"
	// BackupMarkerRestored: Something has deleted the copy's marker, and the copier has written it again.
	BackupMarkerRestored = "backup_marker_restored"
	// BackupSkipped: The log can't be followed from the end of the copy, so copying resumes from a snapshot.
	BackupSkipped = "backup_skipped"
	// BackupDamaged: An object of the source is damaged, and is not copied.
	BackupDamaged = "backup_damaged"
	// MoveAnnounced: The cluster is about to move, so writes are committed through object storage.
	MoveAnnounced = "move_announced"
	// MoveAwaited: A process waits for a cluster to finish its move into this bucket.
	MoveAwaited = "move_awaited"
	// RestoreAwaited: A process waits for a restore to give this bucket its history.
	RestoreAwaited = "restore_awaited"
	// CutoverAwaited: A process waits, or has waited, for a cutover from etcd into this bucket.
	CutoverAwaited = "cutover_awaited"
	// StandbyFailing: A process that stands by for a cutover could not start. It keeps trying.
	StandbyFailing = "standby_failing"
)

// Following an etcd.
const (
	// EtcdFollowTurn: This follower has become the one that writes, or a spare.
	EtcdFollowTurn = "etcd_follow_turn"
	// EtcdFollowSnapshot: The follower takes a snapshot of etcd, to continue from it or to compare it.
	EtcdFollowSnapshot = "etcd_follow_snapshot"
	// EtcdFollowSynced: The bucket has caught up with etcd.
	EtcdFollowSynced = "etcd_follow_synced"
	// EtcdFollowFailed: Copying or upkeep has failed, and will be retried.
	EtcdFollowFailed = "etcd_follow_failed"
	// EtcdFollowGap: The bucket lacks some of etcd's revisions, and continues after them.
	EtcdFollowGap = "etcd_follow_gap"
	// EtcdFollowRepaired: The follower has replaced a lost or damaged object.
	EtcdFollowRepaired = "etcd_follow_repaired"
	// EtcdFollowCompared: All keys are equal in the bucket and in etcd.
	EtcdFollowCompared = "etcd_follow_compared"
	// EtcdFollowStopped: etcd contradicts the bucket, so nothing more is added or deleted.
	EtcdFollowStopped = "etcd_follow_stopped"
	// EtcdFollowEnded: A cutover has finished, and the follower exits.
	EtcdFollowEnded = "etcd_follow_ended"
)
