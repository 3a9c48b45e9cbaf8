package kube

import (
	"strings"
	"testing"
)

func FuzzCipherOf(f *testing.F) {
	f.Add("k8s:enc:kms:v2:vault:a:b")
	f.Add("k8s:enc:")
	f.Fuzz(func(t *testing.T, value string) {
		c := CipherOf([]byte(value))
		if encrypted := strings.HasPrefix(value, "k8s:enc:"); encrypted != (c != Cipher{}) {
			t.Errorf("got %+v", c)
		}
		if c.Key != "" && !strings.HasPrefix(value, "k8s:enc:"+c.Provider+":"+c.Key+":") {
			t.Errorf("got %+v, which the value doesn't begin with", c)
		}
	})
}
