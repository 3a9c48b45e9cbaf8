package server

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/history/newbucket"
)

func secrecyOf(p *config.Process) newbucket.Secrecy {
	return newbucket.SecrecyOf(p.Cluster.Storage, p.Cluster.Encryption.Key, p.AllowUnencrypted == "true")
}

// AdviseKey completes a suggested command that gives p's bucket its first history, so that netsyctl won't refuse it. It
// returns the command's flags for the encryption. If the operator has yet to make a key, first is a clause that says so.
func AdviseKey(p *config.Process) (first string, flags []string) {
	switch s := secrecyOf(p); {
	case s.NeedsKey():
		first = fmt.Sprintf("make a master key (%s), restart every process with --encryption-key (NETSY_ENCRYPTION_KEY), and ", config.GenerateKey())
		return first, []string{"--encryption-key", config.SuggestedKey}
	case s.HasKey:
		key := p.Cluster.Encryption.Key
		if _, err := os.Stat(key); err == nil { // a file; the operator's shell has another working directory
			key, _ = filepath.Abs(key)
		}
		return "", []string{"--encryption-key", key}
	case s.IsDirectory:
		return "", nil
	}
	return "", []string{"--allow-unencrypted"}
}
