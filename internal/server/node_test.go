package server

import (
	"testing"
	"time"

	"github.com/netsy-io/netsy/pkg/config"
)

func TestCompaction(t *testing.T) {
	for _, c := range []struct {
		api                              string
		every, keep, interval, retention time.Duration
	}{
		{config.APIKubernetes, 5 * time.Minute, 0, 5 * time.Minute, 5 * time.Minute},
		{config.APIKubernetes, 5 * time.Minute, time.Hour, 5 * time.Minute, time.Hour},
		{config.APIKubernetes, 0, time.Hour, 0, time.Hour},
		{config.APIEtcd, 5 * time.Minute, 0, 0, 0},
		{config.APIEtcd, 5 * time.Minute, time.Hour, 5 * time.Minute, time.Hour},
		{config.APIEtcd, 0, time.Hour, 0, time.Hour},
	} {
		interval, retention := compaction(&config.Cluster{EtcdAPI: c.api, CompactionInterval: c.every, CompactionRetention: c.keep})
		if interval != c.interval || retention != c.retention {
			t.Errorf("%+v: every %v, keeping %v", c, interval, retention)
		}
	}
}
