// Package logevent names what happens, for whoever reads logs by program: each line at info or
// above has a field "event" with one of these names. Names don't change; messages may. Every
// package that logs uses the constants, and docs/logs.md is made of them: a test sees to both.
package logevent

// A node's state.
const (
	// NodeServing: The node's ports are served.
	NodeServing = "node_serving"
	// MemoryChosen: A starting node names the sizes of its value cache and its budget for answers, and the memory that it may use.
	MemoryChosen = "memory_chosen"
	// SlowClientDropped: A client didn't read a large answer while other requests waited for the memory, and was disconnected.
	SlowClientDropped = "slow_client_dropped"
	// ListenerOpen: A client listener or a metrics listener was opened.
	ListenerOpen = "listener_open"
	// NodeStopping: The node stops, and hands over.
	NodeStopping = "node_stopping"
	// NodeAsleep: Nobody was connected for NETSY_SLEEP_AFTER: the node stops, and the next client starts it.
	NodeAsleep = "node_asleep"
	// NodeKeptAwake: Nobody was connected for NETSY_SLEEP_AFTER, but the node is needed; reason says for what.
	NodeKeptAwake = "node_kept_awake"
	// DataChecking: A starting node checks its local copy, and has been at it for some seconds.
	DataChecking = "data_checking"
	// DataConverting: A starting node converts a data directory that an earlier version wrote. It is repeated every few seconds.
	DataConverting = "data_converting"
	// KeysReading: A node reads the keys of its local copy into memory, and has been at it for some seconds.
	KeysReading = "keys_reading"
	// DataSetAside: The local copy can't be trusted, and was moved away.
	DataSetAside = "data_set_aside"
	// RecordsSetAside: Records that the cluster's history may lack were copied to a file before their removal.
	RecordsSetAside = "records_set_aside"
	// CommittedSetAside: Records that were set aside had been committed, so the cluster has lost acknowledged writes.
	CommittedSetAside = "committed_set_aside"
	// CopyCompared: The comparison of the local copy with the other nodes' copies has a new result.
	CopyCompared = "copy_compared"
	// CopyReloading: The node starts again with an empty copy, because its copy was damaged, full or different.
	CopyReloading = "copy_reloading"
	// AsideEmptied: A damaged file that had been set aside was emptied, because the disk is full.
	AsideEmptied = "aside_emptied"
	// NewIncarnation: The data directory may be an older copy: the node joins as a new voter.
	NewIncarnation = "new_incarnation"
	// HistoryMismatch: The bucket was emptied, rolled back or replaced; nothing is served until that is mended.
	HistoryMismatch = "history_mismatch"
	// HistoryAgrees: The bucket holds this node's history again.
	HistoryAgrees = "history_agrees"
	// NodeDisplaced: Another process has this node's id; one of the two ends.
	NodeDisplaced = "node_displaced"
	// NodeMoved: A node without a CA starts at other addresses than it was registered at.
	NodeMoved = "node_moved"
	// PeersElsewhere: A new node in etcd's place waits, because members of --initial-cluster run and don't use its bucket.
	PeersElsewhere = "peers_elsewhere"
	// PeerUnreachable: A node with --bucket isn't ready soon after its start, and can't reach another node.
	PeerUnreachable = "peer_unreachable"
	// NoElector: No elector reaches this node, and writes aren't served.
	NoElector = "no_elector"
	// StoreDegraded: The local disk can't be written or read, or hangs.
	StoreDegraded = "store_degraded"
	// DiskRecovered: The local disk works again.
	DiskRecovered = "disk_recovered"
	// DiskSlow: Small writes to the local disk have been slow for some seconds.
	DiskSlow = "disk_slow"
	// NodeUnfit: The node's disk, network or access to the bucket works much worse than another node's. It neither votes nor leads.
	NodeUnfit = "node_unfit"
	// NodeFit: The resource that made the node unfit works again.
	NodeFit = "node_fit"
	// StorageDegraded: This node can't use object storage, and can't be elected.
	StorageDegraded = "storage_degraded"
	// StorageRecovered: This node can use object storage again.
	StorageRecovered = "storage_recovered"
	// WritesWait: Writes wait for object storage, or are refused because of it.
	WritesWait = "writes_wait"
	// WritesResumed: Writes no longer wait.
	WritesResumed = "writes_resumed"
	// QuotaReached: The data has reached quota_mb, and puts are refused.
	QuotaReached = "quota_reached"
	// QuotaRoom: There is room in the quota again, and puts are taken.
	QuotaRoom = "quota_room"
	// UsersChanged: A user or a role was changed through this node, or whether they are in force.
	UsersChanged = "users_changed"
	// MembersChanged: A member was added, updated, promoted or removed through this node.
	MembersChanged = "members_changed"
	// MemberRemoved: This node was removed from the cluster, and stops.
	MemberRemoved = "member_removed"
	// RoleQuotaChanged: A role got another quota, or none.
	RoleQuotaChanged = "role_quota_changed"
	// StoreClosedToWrites: The local database takes no more writes: what is on disk is unknown.
	StoreClosedToWrites = "store_closed_to_writes"
	// PurgeFailed: Superseded records could not be removed here.
	PurgeFailed = "purge_failed"
	// ClusterStateRefused: An elector of another cluster called this node.
	ClusterStateRefused = "cluster_state_refused"
	// WatchStreamEnded: A watch stream failed here; its client resumes on another.
	WatchStreamEnded = "watch_stream_ended"
)

// The Primary.
const (
	// PrimaryStarting: This node was elected, and takes over.
	PrimaryStarting = "primary_starting"
	// PrimaryActive: This node is the active Primary.
	PrimaryActive = "primary_active"
	// PrimaryStartFailed: This node was elected, but could not become active.
	PrimaryStartFailed = "primary_start_failed"
	// PrimaryEnded: This node's term is over; reason says why.
	PrimaryEnded = "primary_ended"
	// PrimaryDrainFailed: A term ended before everything was handed over.
	PrimaryDrainFailed = "primary_drain_failed"
	// StopWaits: A stopping node waits until the cluster no longer needs its disk; at_risk says what depends on it.
	StopWaits = "stop_waits"
	// VoterLeft: No Primary could drop this stopping voter, so it has uploaded its records and left the voters by itself.
	VoterLeft = "voter_left"
	// PrimarySteppingDown: This node hands over on request.
	PrimarySteppingDown = "primary_stepping_down"
	// PrimaryStepDownFailed: This node was asked to hand over, but did not.
	PrimaryStepDownFailed = "primary_step_down_failed"
	// PreflightAdopt: A starting Primary took over a chunk of an older term.
	PreflightAdopt = "preflight_adopt"
	// PreflightUpload: A starting Primary uploads what was on nodes only.
	PreflightUpload = "preflight_upload"
	// PreflightDeferred: A starting Primary has a long backlog, and will upload it while it serves.
	PreflightDeferred = "preflight_deferred"
	// PreflightSealed: A starting Primary has shut older ones out of the object log.
	PreflightSealed = "preflight_sealed"
	// WritesLost: Acknowledged writes may be lost with a disk that was given up; the line says which revisions.
	WritesLost = "writes_lost"
	// LeaseExpiryFailed: Keys whose lease ran out could not be deleted.
	LeaseExpiryFailed = "lease_expiry_failed"
)

// Commits.
const (
	// PathSwitch: Commits need object storage again instead of a quorum; reason says why.
	PathSwitch = "path_switch"
	// Durability: The durability mode, or who votes, has changed.
	Durability = "durability"
	// LossWindow: This node acknowledges writes from its own disk: a lost disk loses up to a window of them.
	LossWindow = "loss_window"
	// DurabilityRetry: A change of durability could not be written to cluster.json.
	DurabilityRetry = "durability_retry"
	// ReservationFailed: No more revisions could be reserved for an outage of the bucket, usually because a node runs an earlier version.
	ReservationFailed = "reservation_failed"
	// ObjectLogRetry: Object storage didn't answer a request of the object log.
	ObjectLogRetry = "objectlog_retry"
	// ObjectLogResend: A chunk may not have been stored, and is sent again.
	ObjectLogResend = "objectlog_resend"
)

// Replication.
const (
	// Following: This node follows the Primary.
	Following = "following"
	// FollowFailed: This node doesn't follow the Primary.
	FollowFailed = "follow_failed"
	// FollowerJoined: A replica follows this Primary.
	FollowerJoined = "follower_joined"
	// FollowerLeft: A replica's stream to this Primary ended.
	FollowerLeft = "follower_left"
	// Truncated: Records that the Primary doesn't have were removed here.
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
	// ElectorTookOffice: This elector leads.
	ElectorTookOffice = "elector_took_office"
	// ElectorOfficeEnded: This elector leads no more.
	ElectorOfficeEnded = "elector_office_ended"
	// ElectorLeftOffice: Another elector leads.
	ElectorLeftOffice = "elector_left_office"
	// ElectorChallenged: This elector reaches more of the cluster than the leading one, and has asked it to hand over.
	ElectorChallenged = "elector_challenged"
	// PrimaryOutOfReach: Calls between the Primary and most nodes fail or are slow, so the elector replaces it.
	PrimaryOutOfReach = "primary_out_of_reach"
	// PrimaryUnfit: The Primary's disk or its access to the bucket works much worse than another node's, so the elector replaces it.
	PrimaryUnfit = "primary_unfit"
	// ElectorStandsAside: The elector's machine is unfit, so it leaves the lock to the other electors.
	ElectorStandsAside = "elector_stands_aside"
	// ElectorOfficeFailed: This elector could not begin to lead.
	ElectorOfficeFailed = "elector_office_failed"
	// ElectorOriginRefused: The cluster can't begin because of what is in the bucket.
	ElectorOriginRefused = "elector_origin_refused"
	// ElectorBootstrapLate: bootstrap.netsy isn't used: the cluster has a history.
	ElectorBootstrapLate = "elector_bootstrap_late"
	// ElectorHeldUp: An elector can't do what is due.
	ElectorHeldUp = "elector_held_up"
	// ElectionReign: An election has begun a new epoch.
	ElectionReign = "election_reign"
	// ElectionDone: An election has made a node Primary.
	ElectionDone = "election_done"
	// LossAccepted: The elector has given up lost disks, after durability.accept_loss_after or durability.accept_quorum_loss_after.
	LossAccepted = "loss_accepted"
	// ElectionUntold: A new Primary doesn't know of its election yet.
	ElectionUntold = "election_untold"
	// ElectionWish: An election follows a request to hand over.
	ElectionWish = "election_wish"
	// LeaderLockTaken: This process holds the lock of its kind.
	LeaderLockTaken = "leader_lock_taken"
	// LeaderLockLost: The lock was lost.
	LeaderLockLost = "leader_lock_lost"
	// LeaderLockMissed: Another process took the lock first.
	LeaderLockMissed = "leader_lock_missed"
	// LeaderLockReleased: The lock was given back.
	LeaderLockReleased = "leader_lock_released"
	// LeaderLockHandedOver: The lock was given to an elector that reaches more of the cluster.
	LeaderLockHandedOver = "leader_lock_handed_over"
	// LeaderLockNotReleased: The lock could not be given back; it expires by itself.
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
	// ElectorNodeLost: The elector doesn't hear a node.
	ElectorNodeLost = "elector_node_lost"
	// VoterRemovalAsked: The Primary is asked to remove a voter that is gone.
	VoterRemovalAsked = "voter_removal_asked"
	// VoterRemovalFailed: A voter was not removed.
	VoterRemovalFailed = "voter_removal_failed"
)

// Loading.
const (
	// ClusterOrigin: The history that the cluster begins with is fixed.
	ClusterOrigin = "cluster_origin"
	// ClusterOriginProgress: The history that the cluster begins with is being read.
	ClusterOriginProgress = "cluster_origin_progress"
	// ClusterOriginPromoted: bootstrap.netsy became the first snapshot.
	ClusterOriginPromoted = "cluster_origin_promoted"
	// SnapshotLoading: A snapshot is being loaded.
	SnapshotLoading = "snapshot_loading"
	// SnapshotLoaded: A snapshot replaced the local copy.
	SnapshotLoaded = "snapshot_loaded"
	// SnapshotDamaged: A snapshot can't be read; an older one is used.
	SnapshotDamaged = "snapshot_damaged"
	// SnapshotRetry: Object storage didn't answer a request for a snapshot.
	SnapshotRetry = "snapshot_retry"
	// LoadingTruncate: Local records that the object log lacks are removed.
	LoadingTruncate = "loading_truncate"
	// LoadingAgain: The bucket changed while it was read; begun again.
	LoadingAgain = "loading_again"
	// CaughtUp: The local copy is at the object log's end.
	CaughtUp = "caught_up"
	// LoadAheadFailed: A node with an empty disk could not load the object log before an election; it does so after it.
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
	// CompactorPass: A compactor's pass is over.
	CompactorPass = "compactor_pass"
	// CompactorOvertaken: Another compactor was faster; begun again.
	CompactorOvertaken = "compactor_overtaken"
	// CompactorFreeing: Superseded objects are being freed.
	CompactorFreeing = "compactor_freeing"
	// CompactorStep: One object was freed or left.
	CompactorStep = "compactor_step"
	// SnapshotMerging: A snapshot is being made.
	SnapshotMerging = "snapshot_merging"
	// SnapshotPublishing: A snapshot is being uploaded and read back.
	SnapshotPublishing = "snapshot_publishing"
	// SnapshotVerifying: A snapshot is checked before what it replaces is freed.
	SnapshotVerifying = "snapshot_verifying"
	// SnapshotWritten: A snapshot was written and verified.
	SnapshotWritten = "snapshot_written"
	// SnapshotCorrupt: A snapshot is corrupt; the one before it is used.
	SnapshotCorrupt = "snapshot_corrupt"
	// BucketDamaged: A check has found an object of the bucket, or of its copy, missing or damaged.
	BucketDamaged = "bucket_damaged"
	// BucketMended: A snapshot of a node's disk has made the present restorable again.
	BucketMended = "bucket_mended"
	// BucketCheckFailed: A check or repair of the bucket, or of its copy, could not be finished, and is tried again.
	BucketCheckFailed = "bucket_check_failed"
	// VerifyAgain: Snapshots changed while a bucket was verified; begun again.
	VerifyAgain = "verify_again"
)

// Certificates and identities.
const (
	// TLSReloaded: New TLS files are in use.
	TLSReloaded = "tls_reloaded"
	// TLSReloadRefused: New TLS files can't be used; the last good ones are.
	TLSReloadRefused = "tls_reload_refused"
	// TLSReloadRecovered: The TLS files are again those in use.
	TLSReloadRecovered = "tls_reload_recovered"
	// TLSHostMissing: A new certificate lacks the node's advertised host: etcd clients refuse it.
	TLSHostMissing = "tls_host_missing"
	// TrustPublished: This process wrote its certificate to the bucket's trust/.
	TrustPublished = "trust_published"
	// TrustSwept: This node deleted the certificate of a node that has not been registered for a minute.
	TrustSwept = "trust_swept"
	// TrustIgnored: An object in trust/ is not the certificate that its key names, and admits nobody.
	TrustIgnored = "trust_ignored"
	// IdentityRefused: A certificate was refused, or may not do this.
	IdentityRefused = "identity_refused"
	// WrongScheme: A client speaks TLS to a listener without TLS, or plain text to one with TLS.
	WrongScheme = "wrong_scheme"
)

// Encryption.
const (
	// MasterKeyAwaited: A starting process waits for its KMS; error says why.
	MasterKeyAwaited = "master_key_awaited"
	// EncryptionPending: This process has a key, but files are still plain; reason says which process has none.
	EncryptionPending = "encryption_pending"
	// DataKeyActive: This process encrypts new files with this data key.
	DataKeyActive = "data_key_active"
	// KeyringRestored: The bucket's keyring was missing, damaged or old, and this process put its own copy back.
	KeyringRestored = "keyring_restored"
	// KeyringFault: The keyring can't be read, written or trusted; the process goes on with the keys that it has.
	KeyringFault = "keyring_fault"
)

// The status page.
const (
	// StatusPageBlind: The status page can't read the bucket.
	StatusPageBlind = "status_page_blind"
	// StatusPageFailed: The status page can't be shown.
	StatusPageFailed = "status_page_failed"
)

// The process itself.
const (
	// ProcessStarting: A process starts; the line has its version, cluster and settings.
	ProcessStarting = "process_starting"
	// AddressChosen: A starting process names the addresses that it tells the others.
	AddressChosen = "address_chosen"
	// ProcessReady: A process is ready for the first time since its start.
	ProcessReady = "process_ready"
	// CredentialsChanged: The files with the bucket's credentials have changed, and were read again.
	CredentialsChanged = "credentials_changed"
	// CredentialsUnusable: The files with the bucket's credentials have changed and can't be used; the earlier ones stay.
	CredentialsUnusable = "credentials_unusable"
	// StorageAwaited: A starting process waits for object storage, which is slow or fails; then error says why.
	StorageAwaited = "storage_awaited"
	// DeleteRefused: Object storage refuses to delete what each start writes below probe/.
	DeleteRefused = "delete_refused"
	// SettingIgnored: A setting of etcd has no meaning in Netsy.
	SettingIgnored = "setting_ignored"
	// SettingReplaced: Netsy meets the purpose of one of etcd's security settings in another way.
	SettingReplaced = "setting_replaced"
	// SettingDoubtful: A setting is probably wrong, or not safe.
	SettingDoubtful = "setting_doubtful"
	// BucketCreated: The bucket's directory was missing: an empty cluster begins there.
	BucketCreated = "bucket_created"
	// ProcessFailed: A process can't go on, and ends.
	ProcessFailed = "process_failed"
	// StartWaits: An embedded member doesn't answer requests yet, so Start has not returned.
	StartWaits = "start_waits"
	// StartGivenUp: A process was told to stop during its start, and ends.
	StartGivenUp = "start_given_up"
	// ManagerUntold: The service manager can't be told of readiness.
	ManagerUntold = "manager_untold"
)

// A second bucket, and a move.
const (
	// BackupStarted: This process keeps a copy in a second bucket.
	BackupStarted = "backup_started"
	// BackupFailed: Copying fails, and is tried again; the copy stays sound.
	BackupFailed = "backup_failed"
	// BackupResumed: Copying works again.
	BackupResumed = "backup_resumed"
	// BackupSkipped: The log can't be followed from the copy's end, so the copy goes on from a snapshot.
	BackupSkipped = "backup_skipped"
	// BackupDamaged: An object of the source is damaged, and is not copied.
	BackupDamaged = "backup_damaged"
	// MoveAnnounced: The cluster is about to move, so writes are committed through object storage.
	MoveAnnounced = "move_announced"
	// MoveAwaited: A process waits for a cluster to finish its move into this bucket.
	MoveAwaited = "move_awaited"
)
