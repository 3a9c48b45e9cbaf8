//go:build linux

package proc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Health is a node's or an elector's response to /readyz or /healthz.
type Health struct {
	OK           bool   `json:"ok"`
	NodeID       string `json:"node_id"`
	Health       string `json:"health"`
	Reason       string `json:"reason"`
	PrimaryState string `json:"primary_state"`
	Epoch        int64  `json:"epoch"`
	HasLeader    bool   `json:"has_leader"`
	Revision     int64  `json:"revision"`
	IsLeader     bool   `json:"in_office"`
	Term         struct {
		Durability string `json:"durability"`
	} `json:"reign"`

	Status int `json:"-"` // HTTP status code
}

// Active reports whether the node is the active Primary.
func (h Health) Active() bool { return h.PrimaryState == "PRIMARY_STATE_ACTIVE" }

// healthClient doesn't reuse connections, so each request reaches the process that is listening now.
var healthClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}

// Page reads a page of a process's health port.
func Page(ctx context.Context, addr, path string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := healthClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}

// AskHealth reads path (/readyz or /healthz) of the process whose health port is addr.
func AskHealth(ctx context.Context, addr, path string) (h Health, err error) {
	status, body, err := Page(ctx, addr, path)
	if err != nil {
		return h, err
	}
	h.Status = status
	return h, json.Unmarshal(body, &h)
}

// AwaitHealth waits until the response from path satisfies cond. It fails if the process exits.
func (p *Proc) AwaitHealth(ctx context.Context, addr, path, what string, cond func(Health) bool) (h Health) {
	p.t.Helper()
	p.Await(ctx, what, func(ctx context.Context) (err error) {
		if h, err = AskHealth(ctx, addr, path); err != nil {
			return err
		}
		if !cond(h) {
			return fmt.Errorf("%s says %+v", path, h)
		}
		return nil
	})
	return h
}
