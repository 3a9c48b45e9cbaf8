package redact

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
)

func TestText(t *testing.T) {
	t.Setenv("AWS_SESSION_TOKEN", "FwoGZXIvYXdz//session")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	for text, want := range map[string]string{
		`Get "https://a.example/c?sv=1&sig=ab%2Bc%3D&sp=r": EOF`:   `Get "https://a.example/c?sv=1&sig=*&sp=r": EOF`,
		`/k?X-Amz-Credential=AKIA/1&X-Amz-Signature=0f`:            `/k?X-Amz-Credential=*&X-Amz-Signature=*`,
		`X-Amz-Security-Token=abc failed`:                          `X-Amz-Security-Token=* failed`,
		`AccountName=a;AccountKey=a2V5/+==;EndpointSuffix=x`:       `AccountName=a;AccountKey=*;EndpointSuffix=x`,
		`AWS_SECRET_ACCESS_KEY=wJal/r`:                             `AWS_SECRET_ACCESS_KEY=*`,
		`reading https://root:pw@old:2379: refused`:                `reading https://*@old:2379: refused`,
		`not "https://root:p/w#@x\"@old"`:                          `not "https://*@old"`,
		`https://ghp0token@host/path`:                              `https://*@host/path`,
		`stat https:/root:pw@old: no such file`:                    `stat https:/*@old: no such file`,
		`got "root:pw@old"`:                                        `got "*@old"`,
		`proxy root:pw@10.0.0.1:3128`:                              `proxy *@10.0.0.1:3128`,
		`root:pw@tcp(db:3306)/kine`:                                `*@tcp(db:3306)/kine`,
		`open {"client_secret": "abc", "refresh_token":"1//x"}: n`: `open {"client_secret": "*", "refresh_token":"*"}: n`,
		`got "{\"secret_access_key\": \"abc\"}"`:                   `got "{\"secret_access_key\": \"*\"}"`,
		`Authorization: Bearer ya29.a0AfH6SMBabcdefgh end`:         `Authorization: Bearer * end`,
		`open eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln: no file`:  `open *: no file`,
		`the token FwoGZXIvYXdz//session is not valid`:             `the token * is not valid`,
	} {
		if got := Text(text); got != strings.ReplaceAll(want, "*", Mark) {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}
	}
	for _, text := range []string{
		"the credentials have expired: renew them and start again",
		"refused the credentials: check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
		"the secret that signs each token: a password is needed",
		"netsy://prod/user/alice@example.com at https://node-1:2378",
		"serviceAccount:netsy@p.iam.gserviceaccount.com lacks storage.objects.get",
		"arn:aws:sts::123456789012:assumed-role/ops/alice@example.com is not authorized",
		"takes Microsoft.Storage/storageAccounts/blobServices/containers/blobs/write (docs/install/bucket.md#permissions)",
		"sha256 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08 of chunks/0000000000000000009.netsy",
		`the file has no block "PRIVATE KEY": is it the certificate that belongs to it?`,
	} {
		if got := Text(text); got != text {
			t.Errorf("%s\nbecame %s", text, got)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestKeys tries each kind of key in each form that people paste, as messages quote it.
func TestKeys(t *testing.T) {
	p256, p384 := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))
	r, ed := must(rsa.GenerateKey(rand.Reader, 1024)), ed25519.NewKeyFromSeed([]byte(rand.Text()+"123456"))
	for _, block := range []*pem.Block{
		{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(p256))},
		{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(p384))},
		{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(r))},
		{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(ed))},
		{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(p256))},
		{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(r)},
	} {
		text := string(pem.EncodeToMemory(block))
		lines := strings.Split(strings.TrimSpace(text), "\n")
		body := lines[1 : len(lines)-1]
		for name, form := range map[string]string{
			"PEM": text, "CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "one line": strings.Join(lines, " "),
			"escaped": strings.Join(lines, `\n`), "cut short": strings.Join(lines[:len(lines)-1], "\n"), "body": strings.Join(body, "\n"),
			"base64 of DER": strings.Join(body, ""), "base64 of PEM": base64.StdEncoding.EncodeToString([]byte(text)),
			"URL base64": base64.URLEncoding.EncodeToString(block.Bytes),
		} {
			for _, format := range []string{"open %s: no such file", "open %q: no such file", "open /etc/certs/%s: no such file"} {
				got := Text(fmt.Sprintf(format, form))
				rest := strings.NewReplacer("open ", "", `"`, "", "/etc/certs/", "", "\r", "", "\n", "", `\r`, "", `\n`, "").Replace(got)
				if !HoldsKey(form) || rest != Mark+": no such file" {
					t.Errorf("%s, %s: %s", block.Type, name, got)
				}
			}
		}
	}
	cert := must(x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, p256.Public(), p256))
	if HoldsKey(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))) {
		t.Error("a certificate was taken for a key")
	}
}

// FuzzText checks that no text before or after a secret keeps it from being found.
func FuzzText(f *testing.F) {
	f.Add(`Get "`, `": EOF`)
	f.Add("-----BEGIN PRIVATE KEY-----", strings.Repeat("A", 41))
	f.Fuzz(func(t *testing.T, before, after string) {
		const secret = "hunter2"
		got := Text(before + " https://root:" + secret + "@host/?sig=" + secret + " " + after)
		if strings.Count(got, secret) > strings.Count(before, secret)+strings.Count(after, secret) {
			t.Error(got)
		}
	})
}
