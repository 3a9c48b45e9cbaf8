package config

import "time"

// Cluster is the content of the cluster file. Its fields are documented in docs/reference/configuration.md.
type Cluster struct {
	ClusterID           string
	Storage             Storage
	HeartbeatInterval   time.Duration
	Elector             Elector
	Replication         Replication
	Durability          Durability
	Snapshot            Snapshot
	Backup              Backup
	Encryption          Encryption
	CompactionInterval  time.Duration // 0 disables automatic compaction
	CompactionRetention time.Duration // 0 selects the default for EtcdAPI
	EtcdAPI             string        // APIKubernetes or APIEtcd
	QuotaMB             int           // 0 means no quota
}

// Storage configures the object storage.
type Storage struct {
	Provider   string // ProviderS3, ProviderGCS, ProviderAzure or ProviderFile
	BucketName string // for ProviderFile: an absolute directory
	KeyPrefix  string
	Class      string
	Encryption string // EncryptionProvider or EncryptionKMS
	KMSKeyID   string
	Region     string
	Endpoint   string
	PathStyle  bool
	Profile    string
}

// Backup configures a copy of the bucket.
type Backup struct {
	Bucket string // a URL (see ParseBucket); empty disables the copy
}

// Elector configures elections.
type Elector struct {
	DegradationCount      int
	DeregistrationTimeout time.Duration
	PrimaryPriorTimeout   time.Duration
}

// Replication configures quorum commits.
type Replication struct {
	Quorum           int // QuorumMajority, 0 (object storage only), or acks needed
	DegradationCount int
	QuorumTimeout    time.Duration
	ChunkBuffer      ChunkBuffer
}

// ChunkBuffer configures when committed records are flushed to the object log.
type ChunkBuffer struct {
	ThresholdSizeMB     int
	ThresholdAgeMinutes int // 0 means five seconds
}

// Durability configures how often writes are committed, and which data losses are accepted.
type Durability struct {
	Window          time.Duration // 0 allows no loss
	AcceptLossAfter time.Duration // 0 waits for an operator to accept the loss
	CommitInterval  time.Duration // 0 commits immediately

	AcceptQuorumLossAfter time.Duration // like AcceptLossAfter, for the disks of a majority of voters
	HeartbeatDelay        time.Duration // 0 uploads Kubernetes' heartbeats immediately
}

// Snapshot configures when the compactor writes snapshots, and how much history it retains. A threshold of 0 is
// disabled.
type Snapshot struct {
	ThresholdRecords    int
	ThresholdSizeMB     int
	ThresholdAgeMinutes int
	Retention           time.Duration
	Keep                int
	RestoreWindow       time.Duration // 0 disables the window
	KeepDaily           int           // 0 disables daily snapshots
}

// fields lists every setting of the cluster file, in the order of the reference
// and of the sample.
var fields = []field{
	required("cluster_id", func(c *Cluster) *string { return &c.ClusterID }, clusterName(),
		"Names the cluster in certificates, bucket and data directories. A process of another cluster is refused. It can't change later."),

	required("storage.provider", func(c *Cluster) *string { return &c.Storage.Provider }, oneOf(ProviderS3, ProviderGCS, ProviderAzure, ProviderFile),
		"S3 or a server that speaks its protocol, Google Cloud Storage, Azure Blob Storage, or a directory (for a single machine)."),
	required("storage.bucket_name", func(c *Cluster) *string { return &c.Storage.BucketName }, stringCodec("not empty", notEmpty),
		"The bucket, an S3 access point's ARN, or Azure's container, which must exist; for \"file\" the absolute path of a directory."),
	optional("storage.key_prefix", func(c *Cluster) *string { return &c.Storage.KeyPrefix }, "", stringCodec("letters, digits, . _ - /", keyPrefix),
		"A prefix for every object's key, so that clusters can share a bucket. No lifecycle rule may expire objects under it. It can't change later."),
	optional("storage.class", func(c *Cluster) *string { return &c.Storage.Class }, "STANDARD", stringCodec("a class whose objects can be read immediately", storageClass),
		"Storage class of new objects, or Azure's access tier (Hot, Cool, Cold); \"\" leaves it to the bucket. Ignored by provider \"file\"."),
	optional("storage.encryption", func(c *Cluster) *string { return &c.Storage.Encryption }, EncryptionProvider, oneOf(EncryptionProvider, EncryptionKMS),
		"Encryption at rest: the bucket's default, or a key in the provider's key management service."),
	optional("storage.kms_key_id", func(c *Cluster) *string { return &c.Storage.KMSKeyID }, "", stringCodec("an ARN, id or alias (s3), a key's full resource name (gcs), or an encryption scope (azure)", noSpace),
		"The key for encryption \"kms\". With s3, the default is the account's own key for S3."),
	optional("storage.endpoint", func(c *Cluster) *string { return &c.Storage.Endpoint }, "", stringCodec("http:// or https:// and a host", endpoint),
		"URL of an S3-compatible server, a GCS emulator, or an Azure storage account (https://ACCOUNT.blob.core.windows.net). The default is the provider's own; for azure, the account in AZURE_STORAGE_ACCOUNT."),
	optional("storage.region", func(c *Cluster) *string { return &c.Storage.Region }, "", stringCodec("letters, digits, hyphens", region),
		"Region of the bucket. By default it comes from the environment (AWS_REGION, profile), or else from the instance."),
	optional("storage.path_style", func(c *Cluster) *bool { return &c.Storage.PathStyle }, false, boolean(),
		"Put the bucket into the URL's path, as most S3-compatible servers need."),
	optional("storage.profile", func(c *Cluster) *string { return &c.Storage.Profile }, "", stringCodec("the name of a profile", noSpace),
		"Take S3's credentials from this profile of AWS's shared files, so that two buckets can have different ones. By default they come from the environment."),

	optional("heartbeat_interval", func(c *Cluster) *time.Duration { return &c.HeartbeatInterval }, 500*time.Millisecond, duration(50*time.Millisecond, 30*time.Second, false),
		"How often each node reports to the elector, and the Primary to the replicas.").
		usedBy(Nodes | Electors),

	optional("elector.degradation_count", func(c *Cluster) *int { return &c.Elector.DegradationCount }, 2, integer(1, 100),
		"Missed heartbeats after which a node counts as degraded.").
		usedBy(Electors),
	optional("elector.deregistration_timeout", func(c *Cluster) *time.Duration { return &c.Elector.DeregistrationTimeout }, 3*time.Minute, duration(time.Second, 24*time.Hour, false),
		"How long a node must be gone to be deregistered. It must exceed primary_prior_timeout.").
		usedBy(Electors),
	optional("elector.primary_prior_timeout", func(c *Cluster) *time.Duration { return &c.Elector.PrimaryPriorTimeout }, 2*time.Second, duration(100*time.Millisecond, 5*time.Minute, false),
		"How long after a Primary's last heartbeat its read lease has certainly expired. A failover waits for this, except in quorum mode. It must exceed heartbeat_interval x (elector.degradation_count + 1) x 10/9.").
		usedBy(Electors),

	optional("replication.quorum", func(c *Cluster) *int { return &c.Replication.Quorum }, QuorumMajority, integer(-1, 63),
		"How many other voters must store a write before it is acknowledged: -1 for a majority, 0 to wait for object storage instead.").
		usedBy(Nodes),
	optional("replication.degradation_count", func(c *Cluster) *int { return &c.Replication.DegradationCount }, 2, integer(1, 100),
		"Missed acknowledgements after which the Primary stops counting on a replica.").
		usedBy(Nodes),
	optional("replication.quorum_timeout", func(c *Cluster) *time.Duration { return &c.Replication.QuorumTimeout }, time.Second, duration(10*time.Millisecond, time.Minute, false),
		"How long writes wait for other voters before they go to object storage instead.").
		usedBy(Nodes),
	optional("replication.chunk_buffer.threshold_size_mb", func(c *Cluster) *int { return &c.Replication.ChunkBuffer.ThresholdSizeMB }, 4, integer(1, 64),
		"Size in MB at which acknowledged writes go to object storage.").
		usedBy(Nodes),
	optional("replication.chunk_buffer.threshold_age_minutes", func(c *Cluster) *int { return &c.Replication.ChunkBuffer.ThresholdAgeMinutes }, 0, integer(0, 60),
		"Age in minutes at which acknowledged writes go to object storage. 0 means 5 seconds.").
		usedBy(Nodes).risksWrites(),

	optional("durability.window", func(c *Cluster) *time.Duration { return &c.Durability.Window }, 0, duration(time.Second, 10*time.Minute, true),
		"The span of writes that a single node may lose with its disk. It acknowledges writes immediately and uploads them within this time, which saves most requests. With \"0\", each write is in object storage before it is acknowledged.").
		usedBy(Nodes).risksWrites(),
	optional("durability.accept_loss_after", func(c *Cluster) *time.Duration { return &c.Durability.AcceptLossAfter }, 0, duration(10*time.Second, 30*24*time.Hour, true),
		"How long a node with a durability.window must be gone before the cluster continues without its disk, losing the writes that only that disk holds. \"0\" waits until an operator runs netsyctl cluster recover.").
		usedBy(Nodes).risksWrites(),
	// The minimum gives the majority side of a partition time to take over before the minority side declares it lost.
	optional("durability.accept_quorum_loss_after", func(c *Cluster) *time.Duration { return &c.Durability.AcceptQuorumLossAfter }, 0, duration(30*time.Second, 30*24*time.Hour, true),
		"How long the elector waits after a majority of voters is lost. It then continues without their disks, losing the acknowledged writes that only those disks hold. \"0\" waits until an operator runs netsyctl cluster recover.").
		usedBy(Electors).risksWrites(),
	optional("durability.commit_interval", func(c *Cluster) *time.Duration { return &c.Durability.CommitInterval }, 0, duration(time.Millisecond, 250*time.Millisecond, true),
		"Writes wait up to this long to share one commit and one sync, which reduces flash wear. \"0\" commits them immediately.").
		usedBy(Nodes),
	// The maximum leaves time for the upload within a second, which is Kubernetes' objective for writes.
	optional("durability.heartbeat_delay", func(c *Cluster) *time.Duration { return &c.Durability.HeartbeatDelay }, 0, duration(10*time.Millisecond, 750*time.Millisecond, true),
		"While each commit needs an upload, as on a single node, renewals of Kubernetes' Lease objects that last 15 s or more wait up to this long to share one. Other writes don't wait, and none is at risk. \"0\" uploads them immediately.").
		usedBy(Nodes).live(),

	optional("snapshot.threshold_records", func(c *Cluster) *int { return &c.Snapshot.ThresholdRecords }, 10000, integer(0, 1<<30),
		"Write a snapshot after this many new revisions, if they amount to a quarter of the last snapshot's size (all of it, if that is over 32 MiB and under 30 minutes old), or to 10,000 chunks (more, if it is over 625 MiB). 0 disables this threshold.").
		usedBy(Compactors).live(),
	optional("snapshot.threshold_size_mb", func(c *Cluster) *int { return &c.Snapshot.ThresholdSizeMB }, 10000, integer(0, 1<<30),
		"Write a snapshot after this many MB of new log, if they amount to a quarter of the last snapshot's size (all of it, if that is over 32 MiB and under 30 minutes old). 0 disables this threshold.").
		usedBy(Compactors).live(),
	optional("snapshot.threshold_age_minutes", func(c *Cluster) *int { return &c.Snapshot.ThresholdAgeMinutes }, 0, integer(0, 525600),
		"Write a snapshot when the last one is this many minutes old, regardless of size. 0 disables this threshold.").
		usedBy(Compactors).live(),
	retention("snapshot.retention", func(c *Cluster) *time.Duration { return &c.Snapshot.Retention }, time.Hour, duration(10*time.Minute, 365*24*time.Hour, false),
		"The minimum age of superseded objects, by the store's clock, before they are deleted."),
	retention("snapshot.keep", func(c *Cluster) *int { return &c.Snapshot.Keep }, 3, integer(2, 1000),
		"How many of the newest snapshots are kept: at least 2, in case the newest is damaged."),
	retention("snapshot.restore_window", func(c *Cluster) *time.Duration { return &c.Snapshot.RestoreWindow }, 24*time.Hour, duration(10*time.Minute, 365*24*time.Hour, true),
		"How far back every moment can be restored. \"0\" disables the window."),
	retention("snapshot.keep_daily", func(c *Cluster) *int { return &c.Snapshot.KeepDaily }, 7, integer(0, 1000),
		"The number of days for which a daily snapshot is kept. 0 disables them."),

	optional("backup.bucket", func(c *Cluster) *string { return &c.Backup.Bucket }, "", stringCodec("a bucket's URL, or the absolute path of a directory", backupBucket),
		"A second bucket, in which the compactor keeps a copy: s3://BUCKET/PREFIX, gs://…, azblob://… or a directory. Options go into the query, as in ?region=eu-west-1&profile=backup. By default there is no copy."),

	optional("encryption.key", func(c *Cluster) *string { return &c.Encryption.Key }, "", stringCodec("the absolute path of a key file, or unix:// and a socket", sharedMasterKey),
		"The master key with which Netsy encrypts the data in the bucket: a key file (netsyctl encryption generate), or unix:///PATH of a KMS v2 plugin's socket. Encryption is off by default, and can't be switched off later."),

	optional("compaction_interval", func(c *Cluster) *time.Duration { return &c.CompactionInterval }, 5*time.Minute, duration(time.Second, 24*time.Hour, true),
		"How often the Primary compacts history. \"0\" disables this, for clients that compact themselves.").
		usedBy(Nodes).live(),
	optional("compaction_retention", func(c *Cluster) *time.Duration { return &c.CompactionRetention }, 0, duration(time.Second, 365*24*time.Hour, true),
		"How long history is kept. \"0\" means 5 minutes with `etcd_api` \"kubernetes\", and with \"etcd\" until a client compacts it.").
		usedBy(Nodes).live(),
	optional("etcd_api", func(c *Cluster) *string { return &c.EtcdAPI }, APIKubernetes, oneOf(APIKubernetes, APIEtcd),
		"The API that is served: only the calls that Kubernetes needs, or also those of other etcd clients.").
		usedBy(Nodes),
	optional("quota_mb", func(c *Cluster) *int { return &c.QuotaMB }, 0, integer(0, 1<<30),
		"MB that the Primary's data, history included, may take on its disk. Beyond that puts are refused, as with etcd's --quota-backend-bytes. 0 means no quota.").
		usedBy(Nodes).live(),
}

// sections holds the description of each section of the cluster file.
var sections = map[string]string{
	"storage":                  "Where the cluster's data lives.",
	"elector":                  "How the Primary is chosen.",
	"replication":              "How writes become durable.",
	"replication.chunk_buffer": "When writes that voters acknowledged go to object storage.",
	"durability":               "How often writes are committed, and which data losses are accepted.",
	"snapshot":                 "When the compactor merges the log into a snapshot, and what it keeps.",
	"encryption":               "Encryption with your own key, before anything reaches the bucket.",
	"backup":                   "A copy of the bucket, in case the bucket is lost.",
}
