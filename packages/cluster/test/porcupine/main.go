// Reads the histories of keys as JSON, and prints a line for each that is not linearizable. history.ts describes the calls.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

type call struct {
	Verb                    string
	Value                   int64
	Expected, Result        *int64
	Began, Ended            int64
	LivesUntilMs, EndedAtMs float64
}

// A value of 0 is an absent key, and a time of 0 is no expiry.
type state struct {
	value        int64
	livesUntilMs float64
}

func apply(before state, c call) (after state, result int64) {
	switch {
	case c.Verb == "get":
		return before, before.value
	case c.Expected != nil && *c.Expected != before.value:
		return before, 0
	case c.Verb == "set":
		return state{c.Value, c.LivesUntilMs}, 1
	case c.Verb == "delete":
		return state{}, min(before.value, 1)
	case before.value == 0:
		return state{c.Value, c.LivesUntilMs}, c.Value
	default:
		return state{before.value + c.Value, before.livesUntilMs}, before.value + c.Value
	}
}

// A key may expire at any moment after its ttl, and stays expired.
func step(present, input, _ any) (next []any) {
	s, c := present.(state), input.(call)
	possible := []state{s}
	if s.livesUntilMs > 0 && (c.Result == nil || c.EndedAtMs >= s.livesUntilMs) {
		possible = append(possible, state{})
	}
	for _, before := range possible {
		if after, result := apply(before, c); c.Result == nil || *c.Result == result {
			next = append(next, after)
		}
	}
	if c.Result == nil {
		next = append(next, s)
	}
	return next
}

func main() {
	var histories map[string][]call
	if err := json.NewDecoder(os.Stdin).Decode(&histories); err != nil {
		log.Fatal(err)
	}
	model := porcupine.NondeterministicModel{Init: func() []any { return []any{state{}} }, Step: step}
	for key, calls := range histories {
		operations := make([]porcupine.Operation, len(calls))
		for at, c := range calls {
			operations[at] = porcupine.Operation{Input: c, Call: c.Began, Return: c.Ended}
			if c.Result == nil {
				operations[at].Return = math.MaxInt64
			}
		}
		if verdict := porcupine.CheckOperationsTimeout(model.ToModel(), operations, time.Minute); verdict != porcupine.Ok {
			fmt.Println(key, verdict)
		}
	}
}
