package ctl_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/ctl"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/ctl/internal/ctltest"
)

// The tests in this file visit every command and every flag, so that a new one can't be left out of a rule.

// eachCommand runs a subtest, in an empty directory, for each command that isn't a group.
func eachCommand(t *testing.T, visit func(t *testing.T, name string, s *command.Spec)) {
	var walk func(parent string, list []*command.Spec)
	walk = func(parent string, list []*command.Spec) {
		for _, s := range list {
			if name := parent + s.Name; s.Run == nil {
				walk(name+" ", s.Subcommands)
			} else {
				t.Run(name, func(t *testing.T) {
					t.Chdir(t.TempDir())
					visit(t, name, s)
				})
			}
		}
	}
	walk("", ctl.CommandTree())
}

// needs has what a command wants on its line before it turns to the bucket.
var needs = map[string]string{
	"history": "k", "get": "k", "diff": "--since 1", "undo": "k --at 1", "pin add": "p", "pin remove": "p",
	"backup": "--into ./new", "restore": "--at 1 --into ./new", "rescue": "--from-node node.invalid:1 --into ./new",
	"import etcd": "--snapshot etcd.db", "import keys": "etcd.db", "export etcd": "--out f", "export keys": "--out f",
	"compare":           "--from http://etcd.invalid:1",
	"cluster quota set": "r --mb 1", "cluster transfer": "n", "cluster forget": "n", "cluster trust": "ca", "cluster move": "--into ./new",
	"bucket datafile inspect": "bucket:f", "bucket datafile cat": "bucket:f", "bucket datafile verify": "bucket:f",
	"bucket datafile diff": "bucket:f bucket:g", "bucket snapshot verify": "--all",
	"config set": "quota_mb=1", "config unset": "quota_mb", "config validate": "etcd.db",
	"setup": "--bucket ./b --out folder", "cert ca": "--cluster-id c", "encryption add": "key", "encryption retire": "plain",
}

// runCommand runs a command with what it needs, and then with args.
func runCommand(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	if strings.Contains(needs[name], "etcd.db") && !ctltest.Exists("etcd.db") {
		if err := os.Symlink(ctltest.EtcdFile(t, "a"), "etcd.db"); err != nil {
			t.Fatal(err)
		}
	}
	return ctltest.Run(t, slices.Concat(strings.Fields(name+" "+needs[name]), args)...)
}

func TestEveryFlagRefusesAnEmptyValue(t *testing.T) {
	eachCommand(t, func(t *testing.T, name string, s *command.Spec) {
		for _, f := range s.CLI().Flags {
			if strings.Contains(f.(cli.DocGenerationFlag).GetUsage(), "; if empty, ") {
				continue
			}
			err := ctl.ParseOnly(t, append(strings.Fields(name), "--"+f.Names()[0]+"="))
			ctltest.WantExit(t, "--"+f.Names()[0]+"=", err, ctltest.ExitInconclusive, f.Names()[0], "is empty")
		}
	})
	_, err := ctltest.Run(t, "--bucket=", "version")
	ctltest.WantExit(t, "the program's own --bucket=", err, ctltest.ExitInconclusive, "is empty")
}

func TestEveryCommandRefusesAnEmptyArgument(t *testing.T) {
	eachCommand(t, func(t *testing.T, name string, s *command.Spec) {
		err := ctl.ParseOnly(t, append(strings.Fields(name+" "+needs[name]), ""))
		ctltest.WantExit(t, "an empty argument", err, ctltest.ExitInconclusive, "is empty")
	})
	for _, line := range [][]string{{""}, {"cluster", ""}} {
		_, err := ctltest.Run(t, line...)
		ctltest.WantExit(t, fmt.Sprintf("%q", line), err, ctltest.ExitInconclusive, "is empty")
	}
}

func TestEveryVariableIsRefusedIfEmptyOrMisspelt(t *testing.T) {
	seen := map[string]bool{}
	eachCommand(t, func(t *testing.T, name string, s *command.Spec) {
		for _, f := range s.CLI().Flags {
			doc := f.(cli.DocGenerationFlag)
			for _, variable := range doc.GetEnvVars() {
				if seen[variable] {
					continue
				}
				seen[variable] = true
				refuses := func(variable, value, says string) {
					t.Setenv(variable, value)
					defer os.Unsetenv(variable)
					err := ctl.ParseOnly(t, strings.Fields(name+" "+needs[name]))
					ctltest.WantExit(t, variable+"="+value, err, ctltest.ExitInconclusive, says)
				}
				refuses(strings.Replace(variable, "_", "_X", 1), "true", "did you mean "+variable+"?")
				if doc.TakesValue() {
					refuses(variable, "", variable+": is empty")
				}
			}
		}
	})
}

func TestEveryBucketFlagRefusesABareName(t *testing.T) {
	// The help of such a flag mentions a bucket. These flags' help does so too, but they name something else.
	others := regexp.MustCompile(`^(context|into-config|keyring|data-dir|dir|endpoints|initial-cluster|move-strays|price-.*)$`)
	t.Setenv("NETSY_BUCKET", ctltest.NewBucket(t).Dir)
	eachCommand(t, func(t *testing.T, name string, s *command.Spec) {
		if name == "encryption retire" {
			t.Setenv("NETSY_BUCKET", "./encrypted")
			t.Setenv("NETSY_ENCRYPTION_KEY", "key")
			ctltest.MustRun(t, "encryption", "generate", "key")
			ctltest.MustRun(t, "init")
		}
		for _, f := range s.CLI().Flags {
			flag, doc := f.Names()[0], f.(cli.DocGenerationFlag)
			if !doc.TakesValue() || !strings.Contains(flag+doc.GetUsage(), "bucket") || others.MatchString(flag) {
				continue
			}
			out, err := runCommand(t, name, "--"+flag, "name/prod")
			if err == nil || !strings.Contains(out+err.Error(), "has no scheme") || ctltest.Exists("name") {
				t.Errorf("--%s name/prod: got %v, want a refusal that creates nothing", flag, err)
			}
		}
	})
}

func TestEveryChangingCommandSaysWhatChoseItsBucket(t *testing.T) {
	eachCommand(t, func(t *testing.T, name string, s *command.Spec) {
		for _, flag := range []string{"yes", "dry-run", "into"} {
			if s.ReadOnly && command.FindFlag(s.CLI().Flags, flag) != nil {
				t.Errorf("it has --%s, so it can't be ReadOnly", flag)
			}
		}
		if s.ReadOnly || s.Shared&command.Cluster == 0 || name == "rescue" { // rescue changes only --into
			return
		}
		// In a bucket without a cluster, no command has a node to wait for.
		bucket := t.TempDir()
		t.Setenv("NETSY_BUCKET", bucket)
		ctltest.MustRun(t, "encryption", "generate", "key")
		for _, format := range []string{"table", "json"} {
			if out, err := runCommand(t, name, "-o", format); strings.Count(out, "In file://"+bucket+" (from NETSY_BUCKET):\n") != 1 {
				t.Errorf("-o %s: got %q (error: %v), want the bucket and its variable once", format, out, err)
			}
		}
	})
}
