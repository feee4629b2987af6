// Package docker manages the images in Docker. It holds the code that applies to no other container runtime.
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

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// API is the socket path of a Docker Engine API. Kubewright calls the API directly, because a preinstalled Docker may
// lack the CLI.
type API string

// queryTimeout limits how long Docker may take to answer a query. It normally needs less than a second.
const queryTimeout = 30 * time.Second

// statusError is a response with an unsuccessful HTTP status.
type statusError struct {
	Message string
	status  int
}

func (r statusError) Error() string {
	return fmt.Sprintf("error from the Docker daemon: %s (HTTP %d)", r.Message, r.status)
}

func hasStatus(err error, status int) bool {
	r, is := errors.AsType[statusError](err)
	return is && r.status == status
}

// call sends a request and passes the response body to read.
func (a API) call(ctx context.Context, method, path string, body io.Reader, read func(*json.Decoder) error) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, body)
	if err != nil {
		return err
	}

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", string(a))
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("calling Docker at %s: %w", a, err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode >= http.StatusMultipleChoices {
		failure := statusError{status: response.StatusCode}
		_ = json.NewDecoder(response.Body).Decode(&failure) // the status alone is enough if this fails
		return failure
	}
	return read(json.NewDecoder(response.Body))
}

// query makes a call that is expected to return quickly and decodes the response into answer.
func (a API) query(ctx context.Context, method, path string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return a.call(ctx, method, path, nil, func(d *json.Decoder) error { return d.Decode(answer) })
}

// Describe gathers facts about a Docker that Kubewright did not install.
func (a API) Describe(ctx context.Context) facts.Docker {
	var about struct{ APIVersion, MinAPIVersion, DockerRootDir, CgroupDriver, LoggingDriver string }
	var networks []struct {
		IPAM struct {
			Config []struct{ Subnet netip.Prefix }
		}
	}

	// The responses of /version and /info fill different fields of the same struct.
	for path, answer := range map[string]any{"/version": &about, "/info": &about, "/networks": &networks} {
		if err := a.query(ctx, http.MethodGet, path, answer); err != nil {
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

// imageID returns the ID of the named image, or "" if Docker has no such image.
func (a API) imageID(ctx context.Context, name string) (string, error) {
	var image struct{ ID string }
	err := a.query(ctx, http.MethodGet, "/images/"+name+"/json", &image)
	if hasStatus(err, http.StatusNotFound) {
		return "", nil
	}
	return image.ID, err
}

// remove deletes an image, unless a container uses it.
func (a API) remove(ctx context.Context, name string) error {
	err := a.query(ctx, http.MethodDelete, "/images/"+name, new(any))
	if hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusConflict) {
		return nil
	}
	return err
}

// load does the same as "docker load". Docker reports failures in the progress stream, with HTTP status 200.
func (a API) load(ctx context.Context, archive io.Reader) error {
	return a.call(ctx, http.MethodPost, "/images/load?quiet=1", archive, func(d *json.Decoder) error {
		for {
			var message struct{ ErrorDetail struct{ Message string } }
			switch err := d.Decode(&message); {
			case errors.Is(err, io.EOF):
				return nil
			case err != nil:
				return err
			case message.ErrorDetail.Message != "":
				return errors.New(message.ErrorDetail.Message)
			}
		}
	})
}
