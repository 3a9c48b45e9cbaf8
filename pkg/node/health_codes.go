package node

import "github.com/netsy-io/netsy/pkg/status/findings"

// Readiness types. Package health computes their values.
type (
	Code      = findings.Code
	Readiness = findings.Readiness
	Readied   = findings.Condition
)

// The codes of /readyz, which docs/reference/alerts.md#readiness-codes explains.
const (
	CodeOK          = findings.CodeOK
	CodeFailed      = findings.CodeFailed
	CodeStopping    = findings.CodeStopping
	CodeStarting    = findings.CodeStarting
	CodeDisk        = findings.CodeDisk
	CodeHistory     = findings.CodeHistory
	CodeTakingOver  = findings.CodeTakingOver
	CodeLoading     = findings.CodeLoading
	CodeFollowing   = findings.CodeFollowing
	CodeNoElector   = findings.CodeNoElector
	CodeNoPrimary   = findings.CodeNoPrimary
	CodeStorage     = findings.CodeStorage
	CodeExpired     = findings.CodeExpired
	CodeHandingOver = findings.CodeHandingOver
	CodeCertificate = findings.CodeCertificate
	CodeSlowUplink  = findings.CodeSlowUplink
	CodeQuota       = findings.CodeQuota
)

// Codes lists all codes of /readyz.
var Codes = findings.Codes

// Readiness reports whether the node serves requests, as /readyz does.
func (n *Node) Readiness() Readiness { return n.health.Assess().Ready }

// Changed returns a channel that is closed when the node's state changes. Readiness can also change without a
// notification, so callers should poll it as well.
func (n *Node) Changed() <-chan struct{} { return n.state.Changed() }
