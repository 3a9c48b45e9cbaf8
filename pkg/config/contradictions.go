package config

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// A contradiction is a conflict between fields of the cluster file. It holds the path of the field to change, and the
// paths of the other fields involved.
type contradiction struct {
	path    string
	others  []string
	message string
}

// contradictions returns all conflicts between fields. It assumes that each field is valid on its own, so the caller
// must discard conflicts that involve an invalid field.
func (c *Cluster) contradictions() []contradiction {
	var out []contradiction
	add := func(bad bool, path string, others []string, format string, args ...any) {
		if bad {
			out = append(out, contradiction{path, others, fmt.Sprintf(format, args...)})
		}
	}
	c.checkTiming(add)
	c.checkStorage(add)
	c.checkSnapshot(add)
	c.checkDurability(add)
	c.checkBackup(add)
	return out
}

type addFunc func(bad bool, path string, others []string, format string, args ...any)

func (c *Cluster) checkTiming(add addFunc) {
	least := MinPrimaryPriorTimeout(c.HeartbeatInterval, c.Elector.DegradationCount)
	prior := c.Elector.PrimaryPriorTimeout
	add(prior < least, "elector.primary_prior_timeout", []string{"heartbeat_interval", "elector.degradation_count"},
		"must be at least %s, so that a read lease outlives %d lost heartbeats of %s (got %s)",
		showDuration(roundUp(least)), c.Elector.DegradationCount, showDuration(c.HeartbeatInterval), showDuration(prior))
	add(c.Elector.DeregistrationTimeout <= prior, "elector.deregistration_timeout", []string{"elector.primary_prior_timeout"},
		"must be longer than elector.primary_prior_timeout, %s (got %s)",
		showDuration(prior), showDuration(c.Elector.DeregistrationTimeout))
}

// roundUp rounds d up to a millisecond, so that it is easy to read and type.
func roundUp(d time.Duration) time.Duration {
	if r := d.Round(time.Millisecond); r >= d {
		return r
	}
	return d.Round(time.Millisecond) + time.Millisecond
}

var (
	bucketForm      = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]$`)
	containerForm   = regexp.MustCompile(`^[a-z0-9](-?[a-z0-9]){2,62}$`) // Azure forbids consecutive hyphens
	accessPointForm = regexp.MustCompile(`^arn:aws[a-z-]*:s3:[a-z0-9-]*:[0-9]+:accesspoint[/:][a-zA-Z0-9.-]+$`)
)

func (c *Cluster) checkStorage(add addFunc) {
	s, provider := c.Storage, []string{"storage.provider"}
	isFile, isS3 := s.Provider == ProviderFile, s.Provider == ProviderS3
	add(isFile && !filepath.IsAbs(s.BucketName), "storage.bucket_name", provider,
		"must be the absolute path of a directory for provider \"file\" (got %q)", s.BucketName)
	add(s.Provider == ProviderAzure && (len(s.BucketName) > 63 || !containerForm.MatchString(s.BucketName)), "storage.bucket_name", provider,
		"must be the name of a container, 3 to 63 of a-z 0-9 and single hyphens (got %q)", s.BucketName)
	add(!isFile && s.Provider != ProviderAzure && !bucketForm.MatchString(s.BucketName) && !(isS3 && accessPointForm.MatchString(s.BucketName)), "storage.bucket_name", provider,
		"must be the name of a bucket, 3 to 222 of a-z 0-9 . _ - (got %q)", s.BucketName)
	add(s.Provider != ProviderAzure && s.Class != strings.ToUpper(s.Class), "storage.class", provider,
		"must be capital letters, digits and underscores, such as STANDARD (got %q)", s.Class)
	for _, x := range s.Open().Contradictions() {
		add(true, x.Setting, x.Others, "%s", x.Message)
	}
}

func (c *Cluster) checkSnapshot(add addFunc) {
	s := c.Snapshot
	add(s.ThresholdRecords == 0 && s.ThresholdSizeMB == 0 && s.ThresholdAgeMinutes == 0, "snapshot.threshold_records",
		[]string{"snapshot.threshold_size_mb", "snapshot.threshold_age_minutes"},
		"must not be 0 when the size and age thresholds are: no snapshot would ever be written and the log would grow forever")
}

func (c *Cluster) checkDurability(add addFunc) {
	d, window := c.Durability, []string{"durability.window"}
	add(d.AcceptLossAfter > 0 && d.Window == 0, "durability.accept_loss_after", window, "must be 0 without a durability.window: nothing can be lost (got %s)", showDuration(d.AcceptLossAfter))
	add(d.AcceptLossAfter > 0 && d.AcceptLossAfter < 2*d.Window, "durability.accept_loss_after", window,
		"must be at least twice durability.window, so that a node that still uploads is noticed (got %s)", showDuration(d.AcceptLossAfter))
}
