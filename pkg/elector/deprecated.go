package elector

import "context"

// SeeOut is the released name of AwaitDeregistration.
//
// Deprecated: use AwaitDeregistration.
func (e *Elector) SeeOut(ctx context.Context, nodeID string) { e.AwaitDeregistration(ctx, nodeID) }
