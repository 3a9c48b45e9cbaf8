// Package container checks the Containerfile and the compose file against their own parsers and Netsy's programs.
package container
