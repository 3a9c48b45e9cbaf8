package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const awsProfiles = `[default]
endpoint_url = http://default
[profile amazon]
region = eu-west-1
[profile service]
endpoint_url = http://all
services = own
[services own]
s3 =
  endpoint_url = http://s3
[profile ignored]
endpoint_url = http://ignored
ignore_configured_endpoint_urls = true
[profile wrong]
endpoint_url = minio:9000
`

func TestEndpointInProfile(t *testing.T) {
	withoutEndpoint(t)
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(awsProfiles), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	for _, c := range []struct {
		query, variable, endpoint string
		pathStyle                 bool
	}{
		{"", "AWS_PROFILE=", "http://default", true},
		{"path_style=false", "AWS_PROFILE=", "http://default", false},
		{"endpoint=http://url", "AWS_PROFILE=", "http://url", true},
		{"", "AWS_PROFILE=service", "http://s3", true},
		{"profile=amazon", "AWS_PROFILE=service", "", false},
		{"profile=missing", "AWS_PROFILE=", "", false},
		{"profile=service", "AWS_ENDPOINT_URL=http://variable", "http://variable", true},
		{"profile=service", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", "", false},
		{"profile=ignored", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=", "", false},
		{"profile=ignored", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=false", "http://ignored", true},
	} {
		t.Run(c.query+" "+c.variable, func(t *testing.T) {
			name, value, _ := strings.Cut(c.variable, "=")
			t.Setenv(name, value)
			if s, err := ParseBucket("s3://name?" + c.query); err != nil || s.Endpoint != c.endpoint || s.PathStyle != c.pathStyle {
				t.Errorf("got %+v, %v", s, err)
			}
		})
	}
	if _, err := ParseBucket("s3://name?profile=wrong"); err == nil || !strings.Contains(err.Error(), `endpoint_url in the AWS profile "wrong"`) {
		t.Errorf("an endpoint without a scheme: %v", err)
	}
}
