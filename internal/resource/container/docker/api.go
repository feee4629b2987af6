// Package docker is what can be true of Docker alone, and of no other container runtime: which images it holds.
package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/kubewright/kubewright/internal/facts"
)

// API is the path of the socket of a Docker Engine API. It is asked directly: a host's own Docker may lack the CLI.
type API string

// askTime is how long Docker may take to say what it has. It does in a fraction of a second.
const askTime = 30 * time.Second

// refusal is an answer with a status that is no success.
type refusal struct {
	Message string
	status  int
}

func (r refusal) Error() string {
	return fmt.Sprintf("the Docker daemon says: %s (HTTP %d)", r.Message, r.status)
}

func refusedWith(err error, status int) bool {
	r, is := errors.AsType[refusal](err)
	return is && r.status == status
}

// call sends a request, and has read decode the answer.
func (a API) call(ctx context.Context, method, path string, body io.Reader, read func(*json.Decoder) error) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, body)
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", string(a))
	}
	answer, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("asking Docker at %s: %w", a, err)
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode >= http.StatusMultipleChoices {
		r := refusal{status: answer.StatusCode}
		_ = json.NewDecoder(answer.Body).Decode(&r) // the status says enough
		return r
	}
	return read(json.NewDecoder(answer.Body))
}

// ask is a call that takes no time.
func (a API) ask(ctx context.Context, method, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	return a.call(ctx, method, path, nil, func(d *json.Decoder) error { return d.Decode(answer) })
}

// Describe asks a Docker that is the host's own.
func (a API) Describe(ctx context.Context) facts.Docker {
	var about struct{ APIVersion, MinAPIVersion, DockerRootDir, CgroupDriver, LoggingDriver string }
	var networks []struct {
		IPAM struct {
			Config []struct{ Subnet netip.Prefix }
		}
	}
	for path, answer := range map[string]any{"/version": &about, "/info": &about, "/networks": &networks} {
		if err := a.ask(ctx, http.MethodGet, path, answer); err != nil {
			return facts.Docker{External: true, Unreachable: err.Error()}
		}
	}
	d := facts.Docker{External: true, Root: about.DockerRootDir, API: about.APIVersion, OldestAPI: about.MinAPIVersion,
		CgroupDriver: about.CgroupDriver, LogDriver: about.LoggingDriver}
	for _, n := range networks {
		for _, c := range n.IPAM.Config {
			d.Networks = append(d.Networks, c.Subnet)
		}
	}
	return d
}

// imageID is empty if Docker has no image of that name.
func (a API) imageID(ctx context.Context, name string) (string, error) {
	var image struct{ ID string }
	err := a.ask(ctx, http.MethodGet, "/images/"+name+"/json", &image)
	if refusedWith(err, http.StatusNotFound) {
		return "", nil
	}
	return image.ID, err
}

// remove leaves an image that a container uses.
func (a API) remove(ctx context.Context, name string) error {
	err := a.ask(ctx, http.MethodDelete, "/images/"+name, new(any))
	if refusedWith(err, http.StatusNotFound) || refusedWith(err, http.StatusConflict) {
		return nil
	}
	return err
}

// load is "docker load". Docker tells of failures among its progress, with the status 200.
func (a API) load(ctx context.Context, archive io.Reader) error {
	return a.call(ctx, http.MethodPost, "/images/load?quiet=1", archive, func(d *json.Decoder) error {
		for {
			var said struct{ ErrorDetail struct{ Message string } }
			switch err := d.Decode(&said); {
			case errors.Is(err, io.EOF):
				return nil
			case err != nil:
				return err
			case said.ErrorDetail.Message != "":
				return errors.New(said.ErrorDetail.Message)
			}
		}
	})
}
