// Package logs reads the logs of components through the agents, without the Kubernetes API.
package logs
