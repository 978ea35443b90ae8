// Tests the claims of the fake server, frame by frame.

package loquettest

import (
	"strings"
	"testing"
	"time"
)

// Each step is a request and the opcodes of the responses that it causes. "Qa2" is attempt 2 of claim a, "Sa2" is the
// same with a limit of 2, "Za2" abandons it, "K1" and "R1" renew and release token 1, and "E" ends the connection.
// The last word lists the claims that then hold and wait.
func TestClaims(t *testing.T) {
	for name, script := range map[string]string{
		"a later attempt replaces the grant":     "Qa1:A Qb1: Qa2:A R1:N a/b",
		"another limit ends the grant":           "Qa1:A Qb1: Sa2:A b/a",
		"a later attempt takes the position":     "Qa1:A Qb1: Qc1: Qb2:F a/bc",
		"the position outlives the connection":   "Qa1:A Qb1: Qc1: E: Qd1: Qc2: Qb2: a/bcd",
		"a repeated or earlier attempt fails":    "Qa2:A Qa2:F R1:R Qa1:F /",
		"a first attempt leaves no record":       "Qa1:A R1:R Qa1:A a/",
		"an abandon ends a grant and a wait":     "Qa1:A Qb1: Qc1: Zb1:FZ Za1:AZ c/",
		"an abandon stops an attempt on its way": "Za1:Z Qa1:F Qa2:A a/",
		"an abandon spares a later attempt":      "Qa2:A Za1:Z a/",
		"a renewed grant is immune":              "Qa1:A K1:K Za1:Z Qa2: a/a",
	} {
		t.Run(name, func(t *testing.T) {
			s, steps := NewFakeServer(t), strings.Fields(script)
			c := transport{s}.Dial().(*conn)
			for _, step := range steps[:len(steps)-1] {
				text, want, _ := strings.Cut(step, ":")
				if text == "E" {
					c.Close()
					c = transport{s}.Dial().(*conn)
				} else if got := play(c, text); got != want {
					t.Fatalf("%s got %q", step, got)
				}
			}
			got, e := "", s.table.lookUp("k")
			for _, h := range e.holders {
				got += string(h.attempt.claim[:1])
			}
			got += "/"
			for _, w := range e.waiters {
				got += string(w.attempt.claim[:1])
			}
			if got != steps[len(steps)-1] {
				t.Fatal(got)
			}
		})
	}
}

func play(c *conn, text string) (opcodes string) {
	q := request{op: text[0], key: "k", wait: time.Hour, lease: time.Hour, limit: 1}
	if digit := text[len(text)-1] - '0'; len(text) == 2 {
		q.number = uint64(digit)
	} else {
		q.attempt = attempt{[16]byte{text[1]}, uint32(digit)}
	}
	if q.op == 'S' {
		q.op, q.limit = 'Q', 2
	}
	c.execute(q)
	for _, frame := range strings.SplitAfter(c.output.String(), "k\n") {
		opcodes += frame[:min(len(frame), 1)]
	}
	c.output.Reset()
	return opcodes
}
