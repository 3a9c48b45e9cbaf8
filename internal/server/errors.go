package server

import (
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/netsy-io/netsy/internal/base/logevent"
	"github.com/netsy-io/netsy/pkg/config"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// Misconfigured is an error of what the process was told.
type Misconfigured struct{ Err error }

func (m *Misconfigured) Error() string { return m.Err.Error() }
func (m *Misconfigured) Unwrap() error { return m.Err }

// unlessGivenUp is err of a service's start, nil if ctx's end is all that it is about: who
// stops a service while it starts has stopped it.
func unlessGivenUp(ctx context.Context, log hclog.Logger, err error) error {
	if err == nil || ctx.Err() == nil || !errors.Is(err, context.Canceled) && !errors.Is(err, context.Cause(ctx)) {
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
