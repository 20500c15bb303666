//go:build dist && linux

package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"tidemark/test/harness/must"
)

// The fields of Kubernetes' objects that the tests read.
type (
	metadata struct {
		Name, UID, DeletionTimestamp string
		Labels, Annotations          map[string]string
	}
	podObject struct {
		Metadata metadata
		Spec     struct {
			Hostname, Subdomain string
			SecurityContext     struct{ RunAsUser, RunAsGroup, FSGroup int }
			Containers          []containerObject
			Volumes             []volumeObject
		}
	}
	containerObject struct {
		Image   string
		Command []string
		Env     []struct {
			Name, Value string
			ValueFrom   *struct{ SecretKeyRef struct{ Name, Key string } }
		}
		Ports []struct {
			Name          string
			ContainerPort int
		}
		VolumeMounts []struct {
			Name, MountPath string
			ReadOnly        bool
		}
		SecurityContext                             struct{ ReadOnlyRootFilesystem bool }
		StartupProbe, ReadinessProbe, LivenessProbe action
		Lifecycle                                   struct{ PreStop action }
	}
	action struct {
		Exec    *struct{ Command []string }
		HTTPGet *struct{ Path, Port string }
	}
	volumeObject struct {
		Name                           string
		EmptyDir                       *struct{}
		PersistentVolumeClaim          *struct{ ClaimName string }
		Secret, ConfigMap, DownwardAPI *struct {
			Name, SecretName string
			DefaultMode      os.FileMode
			Items            []struct {
				Path     string
				FieldRef struct{ FieldPath string }
			}
		}
	}
)

// pod is a podObject whose only container runs from the image.
type pod struct {
	*container
	podObject
	main    containerObject
	address string
	volumes map[string]string // the directory of each

	started, isReady bool
	complaint        string     // of the last startup probe
	hook             chan error // not nil once the pod is being deleted
	signalled        bool
}

func (n *namespace) secret(name string) map[string][]byte {
	var secret struct{ Data map[string][]byte }
	must.Succeed(n.t, n.Request("GET", n.path("v1", "secrets/"+name), nil, &secret))
	return secret.Data
}

var reference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

// commandAndVariables expands $(NAME) and $$ as a kubelet does.
func (n *namespace) commandAndVariables(c containerObject) (command, variables []string) {
	known := map[string]string{"$$": "$"}
	expand := func(text string) string {
		return reference.ReplaceAllStringFunc(text, func(found string) string { return cmp.Or(known[found], found) })
	}
	for _, v := range c.Env {
		value := expand(v.Value)
		if v.ValueFrom != nil {
			value = string(n.secret(v.ValueFrom.SecretKeyRef.Name)[v.ValueFrom.SecretKeyRef.Key])
		}
		known["$("+v.Name+")"], variables = value, append(variables, v.Name+"="+value)
	}
	for _, word := range c.Command {
		command = append(command, expand(word))
	}
	return command, variables
}

// fill makes or renews a volume in a directory.
func (n *namespace) fill(dir string, p podObject, v volumeObject) {
	group, files := p.Spec.SecurityContext.FSGroup, map[string][]byte{}
	must.Succeed(n.t, os.MkdirAll(dir, 0o755), os.Chown(dir, 0, group), os.Chmod(dir, 0o775|os.ModeSetgid))
	switch {
	case v.EmptyDir != nil:
	case v.PersistentVolumeClaim != nil:
		must.Succeed(n.t, os.MkdirAll(dir+"/lost+found", 0o700))
	case v.Secret != nil:
		files = n.secret(v.Secret.SecretName)
	case v.ConfigMap != nil:
		var texts struct{ Data map[string]string }
		must.Succeed(n.t, n.Request("GET", n.path("v1", "configmaps/"+v.ConfigMap.Name), nil, &texts))
		for name, text := range texts.Data {
			files[name] = []byte(text)
		}
	case v.DownwardAPI != nil:
		for _, item := range v.DownwardAPI.Items {
			files[item.Path] = []byte(p.Metadata.Annotations[strings.Split(item.FieldRef.FieldPath, "'")[1]])
		}
	default:
		n.t.Fatalf("the test cannot make the volume %s", v.Name)
	}
	if source := cmp.Or(v.Secret, v.ConfigMap, v.DownwardAPI); source != nil {
		must.Succeed(n.t, layOut(dir, files, source.DefaultMode))
	}
}

// layOut writes files as a kubelet does: each name is a link through "..data", which is replaced in one step.
func layOut(dir string, files map[string][]byte, mode os.FileMode) error {
	version, err := os.MkdirTemp(dir, "..version")
	errs := []error{err, os.Chmod(version, 0o755|os.ModeSetgid)}
	for name, data := range files {
		errs = append(errs, writeFile(filepath.Join(version, name), data, mode))
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !errors.Is(err, os.ErrExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, os.Symlink(filepath.Base(version), dir+"/..next"),
		os.Rename(dir+"/..next", dir+"/..data"))...)
}

// act runs a probe or a hook. A missing one succeeds.
func (p *pod) act(a action) error {
	switch {
	case a.Exec != nil:
		if output, err := p.exec(a.Exec.Command...); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
	case a.HTTPGet != nil:
		_, err := p.get(a.HTTPGet.Port, a.HTTPGet.Path, "")
		return err
	}
	return nil
}

// get asks a named port at the pod's address.
func (p *pod) get(port, path, token string) (string, error) {
	for _, known := range p.main.Ports {
		if known.Name == port {
			port = strconv.Itoa(known.ContainerPort)
		}
	}
	request, err := http.NewRequestWithContext(patient(p.t), "GET", "http://"+p.address+":"+port+path, nil)
	if err != nil {
		return "", err
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	dial := func(_ context.Context, _, to string) (net.Conn, error) { return p.network.dial(to) }
	response, err := (&http.Transport{DisableKeepAlives: true, DialContext: dial}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return string(text), err
}
