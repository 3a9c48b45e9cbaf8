package etcdcmd

import (
	"reflect"
	"testing"
)

func FuzzInitialCluster(f *testing.F) {
	f.Add("a=http://a:2380,b=https://[::1]:2380, a=http://c:2380")
	f.Add("a=,=b")
	f.Fuzz(func(t *testing.T, flag string) {
		members, err := parseInitialCluster(flag)
		if err != nil {
			return
		}
		if again, err := parseInitialCluster(initialCluster(members)); err != nil || !reflect.DeepEqual(again, members) {
			t.Errorf("%q gives %v, and then %v, %v", flag, members, again, err)
		}
	})
}
