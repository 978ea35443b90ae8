// Linearizability checks the history of a cluster with Porcupine, independently of the history checker in tests/support/judge.
//
// It reads the events from standard input. The exit status is 0 if the history is linearizable, 1 if it is not, and 2 if
// there is no verdict, as when the search runs out of time.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	linearizable = 0
	violated     = 1
	noVerdict    = 2
)

const shownSteps = 5 // before and after the point at which the search is stuck

func main() {
	timeout := flag.Duration("timeout", time.Minute, "time limit of the search")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "usage: cat HISTORY... | linearizability [-timeout DURATION]")
		os.Exit(noVerdict)
	}
	os.Exit(check(os.Stdin, os.Stdout, *timeout))
}

// check searches the keys one at a time: a history is linearizable if that of each key is.
func check(history io.Reader, out io.Writer, timeout time.Duration) int {
	byKey, err := readRequests(history)
	if err != nil {
		fmt.Fprintf(out, "Porcupine: no verdict: cannot read the history: %v\n", err)
		return noVerdict
	}
	deadline, count := time.Now().Add(timeout), 0
	for _, key := range sortedKeys(byKey) {
		operations := operationsOf(byKey[key])
		count += len(operations)
		result := porcupine.Unknown
		if left := time.Until(deadline); left > 0 { // Porcupine takes a timeout of 0 for none.
			result = porcupine.CheckOperationsTimeout(model, operations, left)
		}
		switch result {
		case porcupine.Illegal:
			fmt.Fprintf(out, "Porcupine: NOT linearizable: key %.60q\n", key)
			explain(out, operations, timeout)
			return violated
		case porcupine.Unknown:
			fmt.Fprintf(out, "Porcupine: no verdict: the search timed out after %v, at key %.60q\n", timeout, key)
			return noVerdict
		}
	}
	if count == 0 {
		fmt.Fprintln(out, "Porcupine: no verdict: the history has no operations")
		return noVerdict
	}
	fmt.Fprintf(out, "Porcupine: linearizable: %d operations on %d keys\n", count, len(byKey))
	return linearizable
}

func sortedKeys(byKey map[string][]*request) []string {
	keys := make([]string, 0, len(byKey))
	for key := range byKey {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}

// explain prints the end of the longest legal order, and the operations that would have to follow first.
func explain(out io.Writer, operations []porcupine.Operation, timeout time.Duration) {
	_, info := porcupine.CheckOperationsVerbose(model, operations, timeout)
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	isOrdered := map[int]bool{}
	var ordered, rest []porcupine.Operation
	for _, at := range longest {
		isOrdered[at] = true
		ordered = append(ordered, operations[at])
	}
	for at, operation := range operations {
		if !isOrdered[at] {
			rest = append(rest, operation)
		}
	}
	sort.SliceStable(rest, func(i, j int) bool { return rest[i].Return < rest[j].Return })
	list(out, "The longest legal order ends with:", ordered[max(0, len(ordered)-shownSteps):])
	list(out, "It cannot continue with:", rest[:min(len(rest), shownSteps)])
}

func list(out io.Writer, heading string, operations []porcupine.Operation) {
	fmt.Fprintln(out, heading)
	for _, each := range operations {
		fmt.Fprintf(out, "  t=%d to %d  %v\n", each.Call, each.Return, each.Input)
	}
}
