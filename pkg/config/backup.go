package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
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

// checkDirectories warns about a bucket that is a directory, although it looks like a URL without
// its scheme, or although the first bucket is remote.
func (r *resolver) checkDirectories() {
	const schemes = "a bucket in object storage begins with s3://, gs:// or azblob://"
	p := r.process
	if p.Cluster == nil {
		return
	}
	first := p.Cluster.Storage
	if first.Provider == ProviderFile && bareName.MatchString(p.Bucket) && first.Open().MissingDir() {
		r.warn(settingOf("bucket").label(), "%s will be a new local directory, %s: %s", p.Bucket, first.BucketName, schemes)
	}
	if second, err := ParseBucket(p.Cluster.Backup.Bucket); err == nil && second.Provider == ProviderFile && first.Provider != ProviderFile {
		r.warn(settingOf("backup-bucket").label(), "the second bucket is the local directory %s, which is lost with this machine: %s",
			second.BucketName, schemes)
	}
}

// bareName matches a relative path that doesn't begin with a dot or a tilde.
var bareName = regexp.MustCompile(`^[A-Za-z0-9][^:]*$`)
