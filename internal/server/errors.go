package server

import (
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/internal/bucket"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Misconfigured is an error of what the process was told.
type Misconfigured struct{ Err error }

func (m *Misconfigured) Error() string { return m.Err.Error() }
func (m *Misconfigured) Unwrap() error { return m.Err }

// unlessGivenUp returns the error of a service's start, or nil if the start was stopped and the error is no fault. An
// outage of the bucket is none: the start would have waited it out, and a request that a stop interrupts may report it.
func unlessGivenUp(ctx context.Context, log hclog.Logger, err error) error {
	stopped := ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx)) || bucket.IsOutage(err))
	if !stopped {
		return err
	}
	log.Info("stopped during the start", "event", logevent.StartGivenUp, "error", err)
	return nil
}

// InBucketTerms rewords err for a process that has no cluster file, whose fields would mean nothing to the reader.
func InBucketTerms(err error) error { return &inBucketTerms{err} }

type inBucketTerms struct{ err error }

func (e *inBucketTerms) Error() string { return config.InBucketTerms(objectstore.Message(e.err)) }
func (e *inBucketTerms) Unwrap() error { return e.err }
