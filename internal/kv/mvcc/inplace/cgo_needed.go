//go:build !cgo

package inplace

// SQLite is written in C. The compiler reports this name before the errors that follow from the missing driver.
var _ Netsy_needs_cgo__install_a_C_compiler_and_set_CGO_ENABLED_to_1
