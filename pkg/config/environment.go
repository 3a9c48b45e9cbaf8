package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/xrash/smetrics"

	"github.com/netsy-io/netsy/pkg/base/flags"
)

// otherVariables maps each environment variable that isn't in the settings table to the programs that read it. All
// programs need to recognize these variables, because they may share one environment file.
var otherVariables = map[string]Program{
	"NETSY_WITH_ELECTOR":          NodeProgram,
	"NETSY_INITIAL_CLUSTER_STATE": NodeProgram | ElectorProgram,
	"NETSY_WITH_COMPACTOR":        NodeProgram,
	"NETSY_COMPACTOR_INTERVAL":    CompactorProgram,
	"NETSY_COMPACTOR_DIR":         CompactorProgram,
	"NETSY_BACKUP_ONLY":           CompactorProgram,
	"NETSY_BACKUP_REPORT":         CompactorProgram,
	"NETSY_FOLLOW_ETCD":           CompactorProgram | CtlProgram,
	"NETSY_FOLLOW_INTERVAL":       CompactorProgram,
	defaultsDirVariable:           allPrograms,
	"NETSY_CONTEXT":               CtlProgram,
	"NETSY_CONTEXTS":              CtlProgram,
}

// ctlSettings are the flags of the settings table that netsyctl has too.
var ctlSettings = strings.Fields("bucket config backup-bucket encryption-key allow-unencrypted tls-ca tls-cert tls-key")

// unsetIfEmpty lists the variables for which an empty value selects the default, because manifests often define all of
// them. Any other empty variable is refused. One that names a bucket, a context, a key or a file, or that restricts
// clients, must never be added here: its default is another cluster, or no protection.
var unsetIfEmpty = strings.Fields(`
	NETSY_NODE_ID NETSY_WITH_ELECTOR NETSY_WITH_COMPACTOR NETSY_INITIAL_CLUSTER_STATE NETSY_ALLOW_UNENCRYPTED
	NETSY_BIND_CLIENT NETSY_BIND_PEER NETSY_BIND_ELECTION NETSY_BIND_HEALTH
	NETSY_ADVERTISE_CLIENT NETSY_ADVERTISE_PEER NETSY_ADVERTISE_ELECTION NETSY_ADVERTISE_CLIENT_URLS
	NETSY_LISTEN_CLIENT_URLS NETSY_LISTEN_CLIENT_HTTP_URLS NETSY_LISTEN_METRICS_URLS
	NETSY_AUTO_TLS NETSY_TLS_MAX_VERSION NETSY_ENABLE_GRPC_GATEWAY NETSY_CORS
	NETSY_VALUE_CACHE_MB NETSY_ANSWER_BUDGET_MB NETSY_SLEEP_AFTER NETSY_ACCEPT_QUORUM_LOSS_AFTER
	NETSY_LOG_LEVEL NETSY_LOG_FORMAT NETSY_WARNING_UNARY_REQUEST_DURATION NETSY_STATUS_PAGE NETSY_ENABLE_PPROF
	NETSY_COMPACTOR_INTERVAL NETSY_BACKUP_ONLY NETSY_BACKUP_REPORT NETSY_FOLLOW_ETCD NETSY_FOLLOW_INTERVAL`)

// typoDistance is the maximum edit distance at which an unknown variable is treated as a typo.
const typoDistance = 2

// serviceForm matches the variables that Kubernetes sets in every container for a Service named netsy or netsy-*.
var serviceForm = regexp.MustCompile(`_SERVICE_(HOST|PORT(_.+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$`)

// CheckVariables applies the rules that all programs have for NETSY_ variables. hasFlag reports whether the command line
// gives a setting, which then overrides its variable.
//
// It refuses an empty variable that the program reads, and an unknown one that closely matches an unset variable of the
// program. Other unknown variables only cause a warning, because they may belong to the user or to a newer version.
func CheckVariables(program Program, environ []string, hasFlag func(flag string) bool) (refused, warnings Problems) {
	readers, isServer := variableReaders(), program != CtlProgram
	isSet := func(name string) bool { return !flags.IsEmpty(valueIn(environ, name)) || hasFlag(FlagOf(name)) }
	isWanted := func(name string) bool { return readers[name]&program != 0 && !isSet(name) }
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		refuse := func(message string) { refused = append(refused, Problem{Path: name, Message: message}) }
		warn := func(message string) { warnings = append(warnings, Problem{Path: name, Message: message}) }
		_, known := readers[name]
		// Without a certificate, a server has no use for a certificate's key, so the operator means the master key.
		strayKey := name == "NETSY_KEY_FILE" && isServer && !isSet("NETSY_CERT_FILE")
		if flags.IsEmpty(value) {
			meansUnset := flags.Clean(value) == "" && slices.Contains(unsetIfEmpty, name) // unlike a list without entries
			if isWanted(name) && !meansUnset {
				refuse(flags.ErrEmpty.Error())
			}
			continue
		}
		if (known && !strayKey) || ofService(name, value) {
			continue
		}
		// netsyctl demands a key where it needs one. A server that ignored this variable would go on writing plain text.
		ours, forMasterKey := strings.HasPrefix(name, "NETSY_"), isServer && meansMasterKey(name)
		if !ours && !forMasterKey {
			continue
		}
		switch nearest, distance := nearestVariable(name, readers); {
		case !known && distance <= typoDistance && isWanted(nearest):
			refuse("is not a setting - did you mean " + nearest + "?")
		case forMasterKey && !isSet(encryptionVariable):
			refuse("is not a setting - did you mean " + encryptionVariable + "?")
		case known:
		case distance <= 2*typoDistance:
			warn("is not a setting, and has no effect - did you mean " + nearest + "?")
		default:
			warn("is not a setting, and has no effect")
		}
	}
	return refused, warnings
}

func (r *resolver) checkVariables(environ []string) {
	refused, warnings := CheckVariables(r.program, environ, func(flag string) bool { return r.given[flag] })
	r.problems = append(refused, r.problems...) // first, because a missing bucket causes other problems
	r.process.Warnings = append(r.process.Warnings, warnings...)
}

// variableReaders maps every NETSY_ variable to the programs that read it.
func variableReaders() map[string]Program {
	readers := maps.Clone(otherVariables)
	for _, s := range settings {
		readers[s.env] = s.programs
		if slices.Contains(ctlSettings, s.flag) {
			readers[s.env] |= CtlProgram
		}
	}
	return readers
}

// FlagOf returns the name of the flag that a NETSY_ variable stands for.
func FlagOf(variable string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(variable, "NETSY_"), "_", "-"))
}

func valueIn(environ []string, name string) string {
	for _, entry := range environ {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

func ofService(name, value string) bool {
	return serviceForm.MatchString(name) || (strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://"))
}

func nearestVariable(name string, known map[string]Program) (nearest string, distance int) {
	distance = len(name)
	for k := range known {
		d := smetrics.WagnerFischer(strings.ToUpper(name), k, 1, 1, 1)
		if d < distance || (d == distance && k < nearest) {
			nearest, distance = k, d
		}
	}
	return nearest, distance
}
