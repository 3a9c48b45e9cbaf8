package keyring

import "fmt"

func newPlugin(endpoint string) (Master, error) {
	return nil, fmt.Errorf("%s: this build has no client for KMS plugins", endpoint)
}
