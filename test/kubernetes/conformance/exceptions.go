package main

import "github.com/netsy-io/netsy/test/internal/upstream"

// netsyExceptions is empty. Any entry would need a justification that users would accept.
var netsyExceptions []upstream.Exception
