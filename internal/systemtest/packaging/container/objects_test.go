//go:build linux

package container

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hyperkv/internal/systemtest"
)

const (
	chart     = repository + "/deploy/helm"
	manifests = repository + "/deploy/k8s"
	namespace = "shop"
)

// objects are those of Kubernetes, by kind/name.
type objects map[string]map[string]any

func parseObjects(t testing.TB, text string) objects {
	t.Helper()
	all := objects{}
	for d := yaml.NewDecoder(strings.NewReader(text)); ; {
		var o map[string]any
		err := d.Decode(&o)
		if errors.Is(err, io.EOF) {
			return all
		}
		if must(t, err); o != nil {
			all[o["kind"].(string)+"/"+at(o, "metadata")["name"].(string)] = o
		}
	}
}

// at is a part of an object.
func at(o map[string]any, path ...string) map[string]any {
	for _, name := range path {
		o, _ = o[name].(map[string]any)
	}
	return o
}

// as takes the fields that a type has.
func as[T any](t testing.TB, o any) (typed T) {
	t.Helper()
	text, err := json.Marshal(o)
	must(t, err)
	must(t, json.Unmarshal(text, &typed))
	return typed
}

func plainManifests(t testing.TB) (text string) {
	for _, name := range []string{"hyperkv-configmap.yaml", "hyperkv-secret.yaml", "hyperkv-statefulset.yaml"} {
		text += systemtest.Read(t, manifests, name) + "---\n"
	}
	return text
}

// helm runs it with values in YAML, and without the settings of whoever runs the tests.
func helm(t testing.TB, values string, words ...string) (said string, err error) {
	t.Helper()
	needTools(t, "helm")
	files, _ := filepath.Glob(chart + "/templates/*")
	for _, file := range append(files, chart+"/Chart.yaml", chart+"/values.yaml", chart+"/settings.yaml", chart+"/values.schema.json") {
		systemtest.Read(t, file) // so that go test keeps no result beyond a change
	}
	cmd := exec.Command("helm", append(words, chart, "--namespace", namespace, "--values", "-")...)
	cmd.Stdin, cmd.Env = strings.NewReader(values), []string{"HOME=" + t.TempDir()}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func renderText(t testing.TB, release, values string) string {
	t.Helper()
	said, err := helm(t, values, "template", release)
	if err != nil {
		t.Fatalf("helm template: %v\n%s", err, said)
	}
	return said
}

func render(t testing.TB, values string) objects {
	t.Helper()
	return parseObjects(t, renderText(t, "hyperkv", values))
}

// These types have what the tests act on.

type statefulSet struct {
	Replicas                         int
	ServiceName, PodManagementPolicy string
	Template                         podTemplate
}

type podTemplate struct {
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers                    []podContainer
		Volumes                       []volume
	}
}

type podContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	EnvFrom []struct{ SecretRef struct{ Name string } }
	Ports   []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
	SecurityContext                             struct{ ReadOnlyRootFilesystem bool }
	StartupProbe, ReadinessProbe, LivenessProbe probe
}

type probe struct {
	HTTPGet                         struct{ Path, Port string }
	PeriodSeconds, FailureThreshold int
}

type volume struct {
	Name      string
	ConfigMap *struct{ Name string }
	Secret    *struct {
		SecretName  string
		DefaultMode uint32
		Items       []struct{ Key, Path string }
	}
}

type service struct {
	ClusterIP                string
	PublishNotReadyAddresses bool
	Selector                 map[string]string
	Ports                    []struct {
		Port             int
		Name, TargetPort string
	}
}
