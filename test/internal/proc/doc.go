// Package proc manages processes under test. It starts them with an explicit environment, captures their output,
// queries their health endpoints, signals them, and ensures that none outlives the test. It supports only Linux.
package proc
