// Command exemplar reads a pod as YAML, and writes it as kube-apiserver stores it. It lets the
// benchmark use real pods without requiring Kubernetes' modules.
//
//	exemplar SIZE < pod.yaml
//
// A pod below SIZE bytes grows by environment variables, each with its managed fields.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "exemplar:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	size, err := strconv.Atoi(strings.Join(args, " "))
	if err != nil {
		return errors.New("usage: exemplar SIZE < pod.yaml")
	}
	text, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	var pod corev1.Pod
	if err := yaml.Unmarshal(text, &pod); err != nil {
		return err
	}
	if len(pod.Spec.Containers) == 0 || len(pod.ManagedFields) == 0 {
		return errors.New("the pod must have containers and managed fields")
	}
	pod.ResourceVersion = ""
	words := regexp.MustCompile(`[a-z]{4,}`).FindAllString(string(text), -1)
	slices.Sort(words)
	if err := grow(&pod, size, slices.Compact(words)); err != nil {
		return err
	}
	envelope := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "v1", Kind: "Pod"}}
	if envelope.Raw, err = pod.Marshal(); err != nil {
		return err
	}
	stored, err := envelope.Marshal()
	if err != nil {
		return err
	}
	_, err = fmt.Printf("k8s\x00%s", stored)
	return err
}

// grow adds addresses of services, named with the given words, to the first container's
// environment. Each has the template's hash, and every fourth an identifier.
func grow(pod *corev1.Pod, size int, words []string) error {
	const envFields = `"f:env":{".":{},`
	rng := rand.New(rand.NewPCG(0, 0))
	word := func() string { return words[rng.IntN(len(words))] }
	container, fields := &pod.Spec.Containers[0], pod.ManagedFields[0].FieldsV1
	for i := 0; pod.Size() < size; i++ {
		env := corev1.EnvVar{
			Name:  strings.ToUpper(word() + "_" + word() + "_URL"),
			Value: fmt.Sprintf("https://%s-%s:%d/%s", word(), pod.Labels["pod-template-hash"], 1024+rng.IntN(9000), word()),
		}
		if i%4 == 0 {
			env.Value += fmt.Sprintf("?id=%016x%016x", rng.Uint64(), rng.Uint64())
		}
		container.Env = append(container.Env, env)
		managed, err := fields.MarshalJSON()
		if err != nil {
			return err
		}
		entry := fmt.Appendf([]byte(envFields), `"k:{\"name\":\"%s\"}":{".":{},"f:name":{},"f:value":{}},`, env.Name)
		if err := fields.UnmarshalJSON(bytes.Replace(managed, []byte(envFields), entry, 1)); err != nil {
			return err
		}
	}
	return nil
}
