// Refreshes a single-use OAuth token. When 100 requests find the token expired, the provider sees one call.
//
// Add this file to main.go's package, and give the client the keys oauth/*. A handler calls accessToken(r.Context(), user), and passes
// an error to fail. You supply loadTokens and saveTokens, which use your database, and refresh, which calls the provider.
//
// The second read must see what the previous holder has committed. An ORM's session or an open transaction can return the values of
// the first read instead, and every waiting request then refreshes the token again. See "Read again under the lock" in
// docs/programs/protect-data.md.
//
// Wait with the request's context, but refresh with the lock's. With client.Do(r.Context(), ...), a caller who hangs up can cancel the
// refresh after the provider has spent the old token, and the new one is lost. In Node.js, the request's signal also aborts
// lock.signal, so give the refresh AbortSignal.timeout(5000) instead.
//
// If the worker is killed or loses its lock while the provider responds, the new token is still lost. Let the user sign in again then.

package main

import (
	"context"
	"time"
)

type tokens struct {
	access, refresh string
	expires         time.Time
}

func accessToken(request context.Context, user string) (string, error) {
	old, err := loadTokens(request, user)
	if err != nil || time.Until(old.expires) > time.Minute {
		return old.access, err
	}
	lock, err := client.Acquire(request, "oauth/"+user, times...)
	if err != nil {
		return "", err
	}
	defer lock.Release()

	old, err = loadTokens(lock.Context(), user)
	if err != nil || time.Until(old.expires) > time.Minute {
		return old.access, err
	}
	fresh, err := refresh(lock.Context(), old.refresh)
	if err != nil {
		return "", err
	}
	// This is the only copy of the new tokens, so save it even if the lock is lost by now.
	saving, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return fresh.access, saveTokens(saving, user, fresh)
}
