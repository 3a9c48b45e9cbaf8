//go:build !linux || !cgo

// Package sysmon does nothing here.
package sysmon
