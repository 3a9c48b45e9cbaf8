// Package cluster runs clusters of real Netsy processes for tests: on loopback, Linux only. A node is
// "netsy-node --bucket" as the README has it, unless the test asks for [WithCA]. Because the members share a machine,
// each is also told its id, ports and data directory.
//
//	c := cluster.Start(t, cluster.Nodes(3))
//	old := c.AwaitPrimary()
//	old.Kill()
//	c.AwaitNewPrimary(old)
//	out := c.Ctl("status")
//
// A method that can't do its job fails the test, so call the methods from the test's own goroutine. When the test
// ends, all processes are killed, the bucket is verified, and all files are removed. A test that has failed shows the
// end of each log; NETSY_TEST_KEEP=DIR keeps the whole logs and all other files below DIR.
package cluster
