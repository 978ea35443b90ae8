// Uses the generated Go client. usage: use URL BEARER_TOKEN, with the CA in SSL_CERT_FILE
package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"

	loquet "example.test/loquet"
)

func must[T any](result T, _ *http.Response, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func errorOf(_ any, _ *http.Response, err error) any {
	var failure *loquet.GenericOpenAPIError
	check(errors.As(err, &failure))
	return failure.Model()
}

func check(holds bool) {
	if !holds {
		panic("check failed")
	}
}

func main() {
	const key, claim = "go é&+", "6f1c0e7a9b3d4c58a2e1f0b7c6d5e493"
	configuration := loquet.NewConfiguration()
	configuration.Servers[0].URL = os.Args[1]
	api := loquet.NewAPIClient(configuration).DefaultAPI
	ctx := context.WithValue(context.Background(), loquet.ContextAccessToken, os.Args[2])
	check(must(api.Ready(ctx).Execute()).Ready && must(api.Openapi(ctx).Execute())["info"] != nil)

	acquire := loquet.NewAcquire(key, 30000)
	acquire.SetValue("v")
	acquire.SetNameNil()
	grant := must(api.Acquire(ctx).Acquire(*acquire).Execute())
	held := errorOf(api.Acquire(ctx).Acquire(*acquire).Execute()).(loquet.Acquire409Response)
	check(held.Error == "held" && held.Holder.Get().GetValue() == "v")
	renew := api.Renew(ctx).Renew(*loquet.NewRenew(key, grant.Token))
	check(must(renew.Execute()).Token == grant.Token)
	must(api.Release(ctx).Release(*loquet.NewRelease(key, grant.Token)).Execute())
	check(errorOf(renew.Execute()).(loquet.Renew409Response).Error == "not_held")

	acquire.SetClaim(claim)
	must(api.Acquire(ctx).Acquire(*acquire).Execute())
	abandon := loquet.NewAbandon(key, claim)
	abandon.SetAttempt(math.MaxUint32)
	must(api.Abandon(ctx).Abandon(*abandon).Execute())
	check(must(api.Holders(ctx).Key(key).Execute()).Holder.Get() == nil)

	pooled := loquet.NewAcquire("gpus", 30000)
	pooled.SetPool(loquet.Pool{ArrayOfString: &[]string{"a", "b"}})
	grant = must(api.Acquire(ctx).Acquire(*pooled).Execute())
	check(grant.HasSlot() && grant.GetItem() == "a")
	check(must(api.Check(ctx).Check(*loquet.NewCheck("gpus", grant.Token)).Execute()).Held)
	pooled.SetPool(loquet.Pool{Int32: loquet.PtrInt32(2)})
	check(errorOf(api.Acquire(ctx).Acquire(*pooled).Execute()).(loquet.Acquire409Response).Error == "pool_mismatch")
	fmt.Println("done")
}
