// Package onecommand tests clusters that are started with netsy-node --bucket alone: on machines that are network
// namespaces, with a real S3 server, and with trust through the bucket.
package onecommand
