package provider

import (
	"strings"
	"testing"

	"github.com/netsy-io/netsy/pkg/base/testutil"
)

func TestEveryCauseQuotesTheAnswer(t *testing.T) {
	const want = "403 ItsCode: its message"
	for cause := range numCauses {
		r := Report{Cause: cause, Answer: Answer{403, "ItsCode", "its message"}}
		if got := r.String(); strings.Count(got, want) != 1 {
			t.Errorf("cause %d: got %q, want %q once", cause, got, want)
		}
	}
}

func TestAnswerIsOneLineWithoutSecrets(t *testing.T) {
	const secret = "wJalrXUtnFEMI/K7MDENG"
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	padding := strings.Repeat("x", maxMessage-len("400 C: [redacted]"))
	for answer, want := range map[Answer]string{
		{502, "", ""}:                                           "502 Bad Gateway",
		{403, "Forbidden", "Forbidden"}:                         "403 Forbidden",
		{400, "C", "two\r\n lines"}:                             "400 C: two lines",
		{400, "C", "GET /b?sig=abc&sp=r"}:                       "400 C: GET /b?sig=[redacted]&sp=r",
		{400, "C", padding + secret + " and more"}:              "400 C: " + padding + "[redacted] …",
		TokenAnswer(400, []byte("no JSON")):                     "400 Bad Request: no JSON",
		TokenAnswer(400, []byte(`{"error": {"message": "m"}}`)): `400 Bad Request: {"error": {"message": "m"}}`,
		TokenAnswer(401, []byte(`{"error": "invalid_client", "error_description": "d"}`)): "401 invalid_client: d",
	} {
		testutil.Equal(t, "the answer", answer.String(), want)
	}
}
