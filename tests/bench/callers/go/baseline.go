//go:build baseline

package main

import "loquet"

func scheduled(*loquet.Client, string) {
	panic("the previous release is not timed for scheduled calls")
}
