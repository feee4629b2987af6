package kube

import (
	"context"
	"net/http"
)

// RejectedTokens returns those of the bearer tokens that the API server does not authenticate. It needs no permission,
// and writes nothing.
func (c *Client) RejectedTokens(ctx context.Context, tokens []string) (rejected []string, err error) {
	client, err := c.anonymousClient() // a client certificate would take precedence over a token
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()

	for _, token := range tokens {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.Server+"/version", nil)
		if err != nil {
			return nil, err
		}
		request.Header.Set("Authorization", "Bearer "+token)
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		_ = response.Body.Close()

		if response.StatusCode == http.StatusUnauthorized {
			rejected = append(rejected, token)
		}
	}
	return rejected, nil
}
