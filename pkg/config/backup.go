package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

var backupSettings = []setting{
	{flag: "backup-bucket", env: "NETSY_BACKUP_BUCKET", defText: "backup.bucket of the cluster file", programs: NodeProgram | CompactorProgram,
		at:  func(p *Process) *string { return &p.BackupBucket },
		doc: "A second bucket, in which this process's compactor keeps a copy. It has the same format as NETSY_BUCKET."},
}

// ParseSecondBucket is like ParseBucket, but for a bucket that will hold a copy of the given first bucket. It returns
// an error if the two overlap.
func ParseSecondBucket(bucketURL string, first Storage) (Storage, error) {
	s, err := ParseBucket(bucketURL)
	a, b := s.URL()+"/", first.URL()+"/"
	if err == nil && s.Endpoint == first.Endpoint && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) {
		err = fmt.Errorf("must be outside the cluster's own bucket and prefix, %s (got %s)", first.URL(), s.URL())
	}
	return s, err
}

// backupBucket rejects a relative path, which could resolve differently in each process. The URL itself is validated
// along with the "storage" section.
func backupBucket(s string) error {
	if s != "" && !schemeForm.MatchString(s) && !filepath.IsAbs(s) {
		return errors.New("must be " + bucketForms + ", with an absolute path")
	}
	return nil
}

func (c *Cluster) checkBackup(add addFunc) {
	if c.Backup.Bucket != "" {
		_, err := ParseSecondBucket(c.Backup.Bucket, c.Storage)
		add(err != nil, "backup.bucket", nil, "%v", err)
	}
}

// checkBackup validates --backup-bucket, which overrides the cluster file.
func (r *resolver) checkBackup() {
	p := r.process
	if p.BackupBucket == "" || p.Cluster == nil {
		return
	}
	if _, err := ParseSecondBucket(p.BackupBucket, p.Cluster.Storage); err != nil {
		r.add("backup-bucket", "%v", err)
	}
	p.Cluster.Backup.Bucket = p.BackupBucket
}

// checkLocalBackup warns of a local second bucket for a remote one.
func (r *resolver) checkLocalBackup() {
	p := r.process
	if p.Cluster == nil || p.Cluster.Storage.Provider == ProviderFile {
		return
	}
	if second, err := ParseBucket(p.Cluster.Backup.Bucket); err == nil && second.Provider == ProviderFile {
		r.warn(settingOf("backup-bucket").label(), "the second bucket is the local directory %s, which is lost with this machine: %s",
			second.BucketName, schemes)
	}
}
