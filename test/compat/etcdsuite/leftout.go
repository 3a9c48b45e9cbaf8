package main

const (
	insides    = "looks into etcd's server, which is in the test's own process"
	membership = "adds or removes members of a Raft cluster"
	partition  = "cuts members off from each other inside etcd's server"
	metrics    = "reads etcd's metrics"
	listener   = "is about the certificates that etcd's port is configured with"
	crashes    = "would crash, not fail: "
)

// leftOut lists the tests that are skipped because they need an in-process etcd, or would terminate the test process. A
// file name stands for all tests in that file.
var leftOut = []group{
	{"common", membership + ", and takes minutes to fail", `TestMemberAdd TestMemberRemove`},

	{"integration", insides, `corrupt_test.go hashkv_test.go member_test.go tracing_test.go utl_wal_version_test.go v3_alarm_test.go v3_leadership_test.go
		testing_test.go TestAuthority TestV3LeaseTimeToLiveWithLeaderChanged`},
	{"integration", membership, `cluster_test.go`},
	{"integration", partition, `network_partition_test.go revision_test.go v3_watch_restore_test.go TestV3LeaseFailover`},
	{"integration", metrics, `metrics_test.go TestV3WatchCancellation TestV3WatchCloseCancelRace`},
	{"integration", listener, `v3_tls_test.go TestFailover TestTLSGRPCRejectInsecureClient TestTLSGRPCRejectSecureClient TestTLSGRPCAcceptSecureAll
		TestTLSReloadAtomicReplace TestTLSReloadCopy TestTLSReloadCopyIPOnly`},
	{"integration", crashes + "the quota is the cluster's, and this sets one member's", `TestV3StorageQuotaAPI`},
	{"integration", crashes + settings, `TestV3LargeRequests`},
	{"integration", "it sets etcd's interval of lease checkpoints, or disables them; Netsy has neither setting", `TestV3LeaseCheckpoint`},
	{"integration", "would wait forever: " + servesAlone, `TestGRPCStreamRequireLeader`},

	{"integration/clientv3", membership, `cluster_test.go TestKVForLearner TestBalancerSupportLearner`},
	{"integration/clientv3", insides, `TestMaintenanceSnapshotWithVersionErrorInflight TestMaintenanceSnapshotErrorInflight`},
	{"integration/clientv3", partition, `TestEndpointSwitchResolvesViolation`},
	{"integration/clientv3", metrics, `metrics_test.go TestKVPutWithRequireLeader TestWatchWithRequireLeader TestWatchCancelOnServer`},
	{"integration/clientv3", crashes + settings, `TestKVLargeRequests`},

	{"integration/clientv3/examples", crashes + membership, `ExampleCluster_memberAdd ExampleCluster_memberAddAsLearner ExampleCluster_memberRemove
		ExampleCluster_memberUpdate`},
	{"integration/clientv3/examples", metrics, `example_metrics_test.go`},

	{"integration/clientv3/connectivity", partition, `network_partition_test.go TestSwitchSetEndpoints`},
	{"integration/clientv3/connectivity", listener, `TestDialTLSExpired TestDialTLSNoConfig`},
}
