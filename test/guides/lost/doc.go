// Package lost runs the commands in the tables of docs/recover/triage.md on a real cluster. The commands that
// netsyctl status prints are run by test/e2e/accidents.
package lost
