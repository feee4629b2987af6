package kube

import (
	"net/http"
	"net/url"
)

// namesOperator appends a person's name to the User-Agent of each request, as in "kubewright/alice@laptop". All runs
// share a host's credentials, so only this tells them apart in the audit log. Unlike impersonation, it changes nothing
// for authorizers and webhooks. The slash keeps the name out of the default field manager.
type namesOperator struct {
	http.RoundTripper
	operator string
}

func (t namesOperator) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("User-Agent", r.UserAgent()+"/"+url.PathEscape(t.operator))
	return t.RoundTripper.RoundTrip(r)
}

// SetOperator names the person for whom the Pool opens clients from now on; see OpenFor.
func (p *Pool) SetOperator(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.operator = name
}

func (p *Pool) currentOperator() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.operator
}
