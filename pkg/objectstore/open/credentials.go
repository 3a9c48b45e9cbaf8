package open

import (
	"cmp"
	"os"
	"path/filepath"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"

	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// CredentialFiles returns the files from which Open may take credentials. They need not exist. A store reads them only
// once, so it must be opened again when they change.
func (cfg Config) CredentialFiles() (files []string) {
	switch cfg.Provider {
	case ProviderS3:
		files = append(files, cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), awsconfig.DefaultSharedCredentialsFilename()))
	case ProviderGCS:
		if file := os.Getenv("GOOGLE_APPLICATION_CREDENTIALS"); file != "" {
			files = append(files, file)
		}
	}
	if cfg.CredentialsDir != "" {
		for _, name := range provider.SecretNames {
			files = append(files, filepath.Join(cfg.CredentialsDir, name))
		}
	}
	return files
}
