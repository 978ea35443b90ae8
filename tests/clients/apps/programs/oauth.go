// What deploy/examples/web/token_refresh.go leaves to the reader. A refresh token is the ID of an account, whose balance
// counts its uses.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

func init() {
	http.HandleFunc("GET /token/{user}", func(w http.ResponseWriter, r *http.Request) {
		if access, err := accessToken(r.Context(), r.PathValue("user")); err != nil {
			fail(w, err)
		} else if access != "new" {
			fail(w, fmt.Errorf("the access token is %q", access))
		}
	})
}

func loadTokens(ctx context.Context, user string) (t tokens, err error) {
	row := db.QueryRowContext(ctx, "SELECT access, refresh, expires FROM tokens WHERE id = $1", user)
	err = row.Scan(&t.access, &t.refresh, &t.expires)
	return t, err
}

func saveTokens(ctx context.Context, user string, t tokens) error {
	const update = "UPDATE tokens SET access = $2, refresh = $3, expires = $4 WHERE id = $1"
	_, err := db.ExecContext(ctx, update, user, t.access, t.refresh, t.expires)
	return err
}

// refresh spends the token even if ctx ends meanwhile, as a provider does. Only the response is then lost.
func refresh(ctx context.Context, token string) (tokens, error) {
	if _, err := db.Exec("SELECT pass_gate($1)", token); err != nil {
		return tokens{}, err
	}
	var uses int
	if err := db.QueryRow("UPDATE account SET balance = balance + 1 WHERE id = $1 RETURNING balance", token).Scan(&uses); err != nil {
		return tokens{}, err
	}
	if uses > 1 {
		return tokens{}, errors.New("the refresh token is spent")
	}
	return tokens{"new", "next", time.Now().Add(time.Hour)}, ctx.Err()
}
