// Package guide runs guides: it takes the commands out of a Markdown page and runs
// them, in order, in one shell, so that incorrect instructions fail a test.
//
// Four kinds of fenced blocks count:
//
//	```sh                    commands, run. Any that fails fails the test
//	```sh skip=REASON        commands that can't be run here; the reason is logged
//	```LANGUAGE file=PATH    a file, written before the next commands run
//	```text                  what the commands above it print: see compare
//
// A block of another kind is for people only. ```console and ```bash are refused, so
// that no commands escape by being called something else.
//
// Words after ```sh, which readers don't see, tell the test what the page tells its reader in a sentence:
//
//	on=node-1,node-2     run it on each machine in turn, by the test's shell function "on NAME COMMANDS"
//	each=node-1,node-2   run it here, once for each name
//	background=FILE      leave it running, as in another terminal, with its output in FILE
//	status=3             it must end with this exit status
//
// With on= and each=, the commands are written for the first name, and each other name takes its place.
//
// A page has only what a person would type: no functions, no loops that wait, and no commands that cause
// the trouble which the page is about. The page has a line <!-- test: NAME --> in their place, and the blocks
// that follow the same line in the file Options.Hidden are run there.
//
// The shell has a network, a process tree and an /etc of its own (Linux namespaces),
// so a page uses its real ports, host names and paths, whatever else runs on the
// machine, and nothing of it is left afterwards.
package guide
