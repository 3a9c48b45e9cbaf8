// Package expiry collects the evidence that a bucket which works today will fail later: lifecycle rules that delete or
// archive its objects, and credentials that can't be renewed. It only reports, and no decision depends on it.
package expiry

import (
	"fmt"
	"time"

	"github.com/netsy-io/netsy/pkg/base/text"
	"github.com/netsy-io/netsy/pkg/bucket/usage"
)

// Kind classifies a Hazard. The values are stored, and are labels of metrics.
type Kind string

const (
	Deletion    Kind = "expiry"      // a lifecycle rule will delete a needed object
	Archived    Kind = "archived"    // a needed object must be restored before it can be read
	Credentials Kind = "credentials" // their renewal keeps failing
)

// Class is a kind of hazard in one bucket.
type Class struct {
	Bucket string `json:"bucket"` // usage.First or usage.Second
	Kind   Kind   `json:"kind"`
}

// Classes lists all classes.
var Classes = []Class{
	{usage.First, Deletion}, {usage.First, Archived}, {usage.First, Credentials},
	{usage.Second, Deletion}, {usage.Second, Archived}, {usage.Second, Credentials},
}

// Has reports whether h belongs to the class.
func (c Class) Has(h Hazard) bool { return h.Class == c }

// Hazard is one piece of evidence.
type Hazard struct {
	Class
	Key      string    `json:"key,omitempty"`     // one of the affected objects
	Cause    string    `json:"cause,omitempty"`   // the rule's name, or the renewal's error
	Deadline time.Time `json:"deadline,omitzero"` // when the object or the credentials expire
}

// Describe states the problem in a sentence without a period.
func (h Hazard) Describe(now time.Time) string {
	bucket, cause := "the bucket", ""
	if h.Bucket == usage.Second {
		bucket = "the second bucket"
	}
	if h.Cause != "" {
		cause = " (" + h.Cause + ")"
	}
	switch {
	case h.Kind == Deletion:
		return fmt.Sprintf("A lifecycle rule%s of %s will delete needed objects, such as %s on %s",
			cause, bucket, h.Key, h.Deadline.Format(time.DateOnly))
	case h.Kind == Archived:
		return fmt.Sprintf("Objects of %s are archived and can't be read, such as %s", bucket, h.Key)
	case h.Deadline.After(now):
		return fmt.Sprintf("The credentials for %s expire in %s, and can't be renewed%s", bucket, text.Age(h.Deadline.Sub(now)), cause)
	}
	return fmt.Sprintf("The credentials for %s have expired, and can't be renewed%s", bucket, cause)
}

// Next returns what an operator should do.
func (h Hazard) Next() string {
	switch h.Kind {
	case Deletion:
		return "Remove the rule, or limit it to other prefixes or to noncurrent versions. Netsy deletes old history itself."
	case Archived:
		return "Remove the lifecycle rule that archives them, and restore them to the standard storage class."
	}
	return "Check the role, and the service that issues the credentials. Keep the process running: it couldn't start again."
}
