package config

import (
	"strings"
	"testing"
	"time"
)

func TestAcceptQuorumLossFlag(t *testing.T) {
	const flag, refused = "accept-quorum-loss-after", -1
	given := env{"bucket": t.TempDir()}
	for value, want := range map[string]time.Duration{"": 0, "0": 0, "10m": 10 * time.Minute, "29s": refused, "-1m": refused, "true": refused} {
		p, err := Resolve(ElectorProgram, given.with(flag, value).get)
		if want == refused {
			if err == nil || !strings.Contains(err.Error(), flag) {
				t.Errorf("%q: %v", value, err)
			}
		} else if err != nil || p.Cluster.Durability.AcceptQuorumLossAfter != want {
			t.Errorf("%q: %+v, %v", value, p, err)
		}
	}
}
