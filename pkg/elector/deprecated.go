package elector

import "context"

// SeeOut is the name that AwaitDeregistration had in earlier releases.
//
// Deprecated: use AwaitDeregistration.
func (e *Elector) SeeOut(ctx context.Context, nodeID string) { e.AwaitDeregistration(ctx, nodeID) }
