package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
)

func TestEtcdFlagsAndVariables(t *testing.T) {
	for _, c := range []struct{ variables, flags, want string }{
		{"", "", "which etcd?"},
		{"", "--from a:1,[::1]:2,unix:///s@1", "[http://a:1 http://[::1]:2 unix:///s@1] [] [etcdctl --endpoints e]"},
		{"ETCDCTL_ENDPOINTS=a:1", "", "[http://a:1] [] [env -u ETCDCTL_ENDPOINTS etcdctl --endpoints e]"},
		{"ETCDCTL_ENDPOINTS=a:1 NETSY_FOLLOW_ETCD=b:1", "", "[http://b:1]"},
		{"NETSY_FOLLOW_ETCD=b:1", "--endpoints c:1", "[http://c:1]"},
		{"ETCDCTL_USER=u:secret", "--from a:1", "[--user u] [env -u ETCDCTL_USER etcdctl --endpoints e --user u]"},
		{"ETCDCTL_USER=u ETCDCTL_PASSWORD=secret", "--from a:1 --user v",
			"[--user v] [env -u ETCDCTL_USER etcdctl --endpoints e --user v]"},
		{"ETCDCTL_USER=u", "--from a:1", "[] [env -u ETCDCTL_USER etcdctl --endpoints e]"},
		{"", "--from a:1 --user u", "NAME:PASSWORD"},
		{"ETCDCTL_CACERT=missing", "--from http://a:1", "[] [env -u ETCDCTL_CACERT etcdctl --endpoints e]"},
		{"ETCDCTL_CACERT=missing", "--from a:1", "--cacert: "},
		{"", "--from http://a:1 --cacert missing", "write https"},
		{"", "--from http://u:secret@a:1", "must not contain"},
		{"", "--from u:secret,/%@a:1", "must not contain"},
	} {
		t.Run(c.variables+" "+c.flags, func(t *testing.T) {
			for pair := range strings.FieldsSeq(c.variables) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			var got string
			app := cli.App{Flags: EtcdFlags(""), Action: func(line *cli.Context) error {
				call := &Call{Values: line}
				got = fmt.Sprint(call.EtcdEndpoints(), call.EtcdCredentials(), call.Etcdctl("e"))
				_, err := call.EtcdConfig()
				return err
			}}
			if err := app.Run(strings.Fields("netsyctl " + c.flags)); err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if strings.Contains(got, "secret") {
				t.Errorf("%q has the password", got)
			}
		})
	}
}
