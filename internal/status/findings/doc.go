// Package findings is Netsy's one diagnosis. It turns observations into findings: the cause, what is at risk, and one
// complete command. It makes no request, and its callers differ only in how much they observe:
//
//   - /readyz observes one node (Situation, ReadinessOf).
//   - The status page adds every node's readiness, and the bucket's documents (Observation, Diagnose).
//   - netsyctl status can add the data directory of a stopped node, and a check of its own.
//   - netsyctl bucket verify asks no node, and checks the objects (DiagnoseObjects).
//   - netsyctl cluster recover observes as status does. It acts by the rules that chose the command (Decide, PlanRebuild).
package findings
