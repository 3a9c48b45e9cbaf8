// Package datafile checks that docs/internals/data-files.md is enough to read Netsy's data files. testdata/reader.py is a second
// reader, which uses only what that page says.
package datafile
