// Command kms runs Kubernetes' own mock of a KMS v2 plugin, with which kube-apiserver's integration tests run, as a
// process. It "encrypts" with base64, so it is for tests only. Its one argument is the path of the socket.
package main

import (
	"log"
	"os"
	"os/signal"
	"syscall"
	"testing"

	mock "k8s.io/apiserver/pkg/storage/value/encrypt/envelope/testing/v2"
)

// process stands in for the test that the mock expects. A complaint about a request ends the process.
type process struct{ testing.TB }

func (process) Errorf(format string, args ...any) { log.Fatalf(format, args...) }
func (process) Fatalf(format string, args ...any) { log.Fatalf(format, args...) }
func (process) Cleanup(func())                    {}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: kms SOCKET")
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	plugin := mock.NewBase64Plugin(process{}, os.Args[1])
	defer plugin.CleanUp()
	<-stop
}
