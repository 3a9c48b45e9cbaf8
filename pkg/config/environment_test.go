package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/identity"
)

func TestVariables(t *testing.T) {
	good := goodEnv(t, identity.RolePeer)
	for _, tc := range []struct {
		program       Program
		variable      string
		refused, says string // the variable's name if it is rejected, and the expected warning
	}{
		{NodeProgram, "NETSY_ADVERTISED_PEER=x", "did you mean NETSY_ADVERTISE_PEER?", ""},
		{NodeProgram, "NETSY_BIND_CLEINT=x", "did you mean NETSY_BIND_CLIENT?", ""},
		{NodeProgram, "NETSY_bind_client=x", "did you mean NETSY_BIND_CLIENT?", ""},
		{NodeProgram, "NETSY_WITH_ELECTORS=true", "did you mean NETSY_WITH_ELECTOR?", ""},
		{NodeProgram, "NETSY_ADVERTISED_CLIENT=x", "", "did you mean NETSY_ADVERTISE_CLIENT?"}, // that setting is already set
		{NodeProgram, "NETSY_NODE_ID2=x", "", "did you mean NETSY_NODE_ID?"},
		{NodeProgram, "NETSY_COMPACTOR_DIRS=x", "", "did you mean NETSY_COMPACTOR_DIR?"}, // belongs to another program
		{ElectorProgram, "NETSY_ADVERTISED_PEER=x", "", "did you mean NETSY_ADVERTISE_PEER?"},
		{NodeProgram, "NETSY_IMAGE_VERSION=3", "", "has no effect"},
		{NodeProgram, "NETSY_ADVERTISED_PEER=", "", ""}, // treated as unset
		{NodeProgram, "OTHER_BIND_CLEINT=x", "", ""},
		// Other programs' variables in a shared file.
		{CompactorProgram, "NETSY_TLS_CA=x", "", ""},
		{NodeProgram, "NETSY_COMPACTOR_DIR=x", "", ""},
		{NodeProgram, "NETSY_CONTEXT=prod", "", ""},
		// Set by Kubernetes for Services named netsy and netsy-client.
		{NodeProgram, "NETSY_SERVICE_HOST=10.0.0.1", "", ""},
		{NodeProgram, "NETSY_SERVICE_PORT=2378", "", ""},
		{NodeProgram, "NETSY_SERVICE_PORT_CLIENT=2378", "", ""},
		{NodeProgram, "NETSY_PORT=tcp://10.0.0.1:2378", "", ""},
		{NodeProgram, "NETSY_PORT_2378_TCP=tcp://10.0.0.1:2378", "", ""},
		{NodeProgram, "NETSY_PORT_2378_TCP_PROTO=tcp", "", ""},
		{NodeProgram, "NETSY_PORT_2378_TCP_PORT=2378", "", ""},
		{NodeProgram, "NETSY_PORT_2378_TCP_ADDR=10.0.0.1", "", ""},
		{NodeProgram, "NETSY_CLIENT_PORT=tcp://10.0.0.1:2378", "", ""},
		{NodeProgram, "NETSY_CLIENT_PORT=2378", "", "has no effect"},
	} {
		r := &resolver{program: tc.program, process: &Process{}, bad: map[string]bool{}, given: map[string]bool{}}
		r.take(good.get)
		r.problems = nil
		r.checkVariables([]string{"PATH=/bin", tc.variable})
		name, _, _ := strings.Cut(tc.variable, "=")
		for what, c := range map[string]struct {
			got  Problems
			says string
		}{"refused": {r.problems, tc.refused}, "warned of": {r.process.Warnings, tc.says}} {
			if len(c.got) == 0 && c.says == "" {
				continue
			}
			if len(c.got) != 1 || c.says == "" || c.got[0].Path != name || !strings.Contains(c.got[0].Message, c.says) {
				t.Errorf("%s, %s: %s %v, want %q", tc.program, tc.variable, what, c.got, c.says)
			}
		}
	}
}

// Each program refuses the empty variables that it reads, unless a flag overrides them, and ignores the others.
func TestEmptyVariables(t *testing.T) {
	mustRefuse := regexp.MustCompile(`BUCKET|CONTEXT|CONFIG|KEY|FILE|DIR|CERT|_CA$|CIPHER|MIN_VERSION|WHITELIST`)
	for name, readers := range variableReaders() {
		for _, program := range []Program{NodeProgram, ElectorProgram, CompactorProgram, CtlProgram} {
			for _, value := range []string{"", `""`, ", ,"} {
				environ := []string{name + "=" + value}
				refused, _ := CheckVariables(program, environ, func(string) bool { return false })
				if want := readers&program != 0 && (mustRefuse.MatchString(name) || value == ", ,"); (len(refused) > 0) != want {
					t.Errorf("%s, %s: got %v, want a refusal: %t", program, environ, refused, want)
				}
				if refused, _ := CheckVariables(program, environ, func(flag string) bool { return flag == FlagOf(name) }); len(refused) > 0 {
					t.Errorf("%s, %s with its flag: got %v, want no refusal", program, environ, refused)
				}
			}
		}
	}
}

func TestCtlAcceptsEveryKnownVariable(t *testing.T) {
	for name := range variableReaders() {
		if refused, warnings := CheckVariables(CtlProgram, []string{name + "=x"}, func(string) bool { return false }); len(refused)+len(warnings) > 0 {
			t.Errorf("%s: refused %v, warned of %v", name, refused, warnings)
		}
	}
}

func TestNoSettingIsTakenForATypo(t *testing.T) {
	var environ []string
	for i := range settings {
		environ = append(environ, settings[i].env+"=x")
	}
	for _, program := range []Program{NodeProgram, ElectorProgram, CompactorProgram} {
		r := &resolver{program: program, process: &Process{}}
		if r.checkVariables(environ); len(r.problems)+len(r.process.Warnings) > 0 {
			t.Errorf("%s: refused %v, warned of %v", program, r.problems, r.process.Warnings)
		}
	}
}

// No program reads a variable that this package would report as unknown.
func TestVariablesAreKnown(t *testing.T) {
	read := regexp.MustCompile(`(?:EnvVars: \[\]string\{|Getenv\(|LookupEnv\()"(NETSY_[A-Z_]+)"`)
	seen := 0
	for _, dir := range []string{"../../pkg", "../../cmd"} {
		err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
			if err == nil && d.Name() == "testutil" { // not linked into any program
				return filepath.SkipDir
			}
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			b, err := os.ReadFile(path)
			for _, m := range read.FindAllStringSubmatch(string(b), -1) {
				seen++
				if _, known := otherVariables[m[1]]; !known && labelOf(m[1]) == "" {
					t.Errorf("%s reads %s, which is missing in otherVariables", path, m[1])
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if seen < 5 {
		t.Errorf("only %d variables were found", seen)
	}
}

// netsyctl runs in a shell, among the user's own variables.
func TestCtlRefusesOnlyTypos(t *testing.T) {
	for name, want := range map[string]bool{
		"NETSY_ENCRYPTON_KEY": true, "NETSY_BUKET": true,
		"NETSY_KEY": false, "NETSY_MASTER_KEY": false, "NETSY_ENCRYPTION_KEY_ARN": false, "ETCD_ENCRYPTION_KEY": false,
	} {
		if refused, _ := CheckVariables(CtlProgram, []string{name + "=x"}, func(string) bool { return false }); (len(refused) > 0) != want {
			t.Errorf("%s: got %v, want a refusal: %t", name, refused, want)
		}
	}
}
