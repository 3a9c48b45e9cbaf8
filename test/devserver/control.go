package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// nodes is the part of a cluster that control uses.
type nodes interface {
	Endpoints() []string
	StopNode(i int) error
	StartNode(ctx context.Context, i int) error
}

// control executes commands from in until EOF. Each line is "stop I" or "start I", where I is a zero-based node index.
// When a command completes, control writes one line of JSON: {} or {"error":"…"}.
func control(c nodes, in io.Reader, out io.Writer) error {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		var answer struct {
			Error string `json:"error,omitempty"`
		}
		if err := command(c, lines.Text()); err != nil {
			answer.Error = err.Error()
		}
		if err := json.NewEncoder(out).Encode(answer); err != nil {
			return err
		}
	}
	return lines.Err()
}

func command(c nodes, line string) error {
	var what string
	var i int
	if _, err := fmt.Sscan(line, &what, &i); err != nil {
		return fmt.Errorf("a line is to be WHAT NODE: %w", err)
	}
	if i < 0 || i >= len(c.Endpoints()) {
		return fmt.Errorf("there is no node %d", i)
	}
	switch what {
	case "stop":
		return c.StopNode(i)
	case "start":
		ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
		defer cancel()
		return c.StartNode(ctx, i)
	}
	return errors.New("a node can be stopped or started, not: " + what)
}
