package main

import "github.com/netsy-io/netsy/test/internal/upstream"

// netsyExceptions is empty, and every entry would need a reason that holds for a user too.
var netsyExceptions []upstream.Exception
