// Package store sends requests to RaftStore's HTTP API.
package store

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

var (
	nodes   = []string{"http://127.0.0.1:7401", "http://127.0.0.1:7402", "http://127.0.0.1:7403"}
	current atomic.Int64
	client  = http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DialContext:           (&net.Dialer{Timeout: 3 * time.Second}).DialContext,
		TLSHandshakeTimeout:   3 * time.Second,
		ResponseHeaderTimeout: 3 * time.Second,
	}}
)

func init() {
	if list := os.Getenv("KVCTL_ENDPOINTS"); list != "" {
		nodes = strings.Split(list, ",")
	}
}

// Refused is the store's error response.
type Refused struct{ Type, Title, Detail string }

func (r *Refused) Error() string { return r.Title + ": " + r.Detail }

// Is reports whether the store refused a request with this code, such as "condition-failed".
func Is(err error, code string) bool {
	var refused *Refused
	return errors.As(err, &refused) && refused.Type == "urn:raftstore:error:"+code
}

// Request sends a request, and retries on other nodes. The idempotency key makes a retried write take effect once.
func Request(method, path, body string, headers map[string]string) (*http.Response, error) {
	header := http.Header{"Content-Type": {"application/json"}}
	for name, value := range headers {
		header.Set(name, value)
	}
	if token := os.Getenv("KVCTL_TOKEN"); token != "" {
		header.Set("Authorization", "Bearer "+token)
	}
	if method != "GET" && !strings.HasSuffix(path, "/keepalive") {
		id := make([]byte, 16)
		if _, err := rand.Read(id); err != nil {
			return nil, err
		}
		header.Set("Idempotency-Key", fmt.Sprintf("%x", id))
	}
	var failure error
	for attempt := 0; attempt < 10; attempt++ {
		node := current.Load()
		request, err := http.NewRequest(method, nodes[node]+path, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		request.Header = header
		response, err := client.Do(request)
		if failure = err; err == nil {
			status := response.StatusCode
			if status < 300 {
				return response, nil
			}
			refused := &Refused{Title: response.Status}
			json.NewDecoder(response.Body).Decode(refused)
			response.Body.Close()
			if failure = refused; status != 429 && status != 500 && status != 503 && status != 504 {
				return nil, refused
			}
		}
		current.Store((node + 1) % int64(len(nodes)))
		time.Sleep(300 * time.Millisecond)
	}
	return nil, fmt.Errorf("%s %s failed, and a write may have been applied: %v", method, path, failure)
}

// Result has the fields of the JSON responses that the examples use.
type Result struct {
	Revision, Token int64
	Lease           string
}

// Call is like Request, for a response in JSON.
func Call(method, path, body string, headers map[string]string) (result Result, err error) {
	response, err := Request(method, path, body, headers)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&result)
	return result, err
}
