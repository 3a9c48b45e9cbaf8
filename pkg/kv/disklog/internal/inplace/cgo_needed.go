//go:build !cgo

package inplace

// SQLite is written in C, so a build without cgo must fail. This undefined type makes the compiler print the reason
// before the confusing errors that the missing driver causes.
var _ Netsy_needs_cgo__install_a_C_compiler_and_set_CGO_ENABLED_to_1
