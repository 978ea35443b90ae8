// A handler that adds to a balance under a lock. See "Go" in docs/programs/web-apps.md.
//
// The route needs Go 1.22. Add loquet and github.com/lib/pq to your module, and run `go run .`.
// If your database has no TLS, set PGSSLMODE=disable.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strconv"
	"time"

	_ "github.com/lib/pq"
	"loquet"
)

var (
	client *loquet.Client
	db     *sql.DB
	times  = []loquet.Option{loquet.Wait(15 * time.Second), loquet.Lease(10 * time.Second), loquet.MaxHold(12 * time.Second)}
)

func deposit(w http.ResponseWriter, r *http.Request) {
	id, badID := strconv.Atoi(r.PathValue("id"))
	amount, badAmount := strconv.Atoi(r.PathValue("amount"))
	if badID != nil || badAmount != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	lock, err := client.Acquire(r.Context(), fmt.Sprint("accounts/", id), times...)
	if err != nil {
		fail(w, err)
		return
	}
	defer lock.Release()
	if err := addToBalance(lock, id, amount); err != nil {
		fail(w, err)
	}
}

func addToBalance(lock *loquet.Lock, id, amount int) error {
	ctx := lock.Context() // ends if the lock is lost, but not if the caller hangs up
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, "SELECT fence($1, $2)", lock.Key(), lock.Token()); err != nil {
		return err
	}
	var balance int
	if err := tx.QueryRowContext(ctx, "SELECT balance FROM account WHERE id = $1", id).Scan(&balance); err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, "UPDATE account SET balance = $1 WHERE id = $2", balance+amount, id); err != nil {
		return err
	}
	return tx.Commit()
}

func fail(w http.ResponseWriter, err error) {
	log.Print(err)
	switch {
	case errors.Is(err, loquet.ErrHeld):
		w.Header().Set("Retry-After", "5")
		w.WriteHeader(http.StatusConflict)
	case errors.Is(err, loquet.ErrBusy), errors.Is(err, loquet.ErrUnavailable), errors.Is(err, loquet.ErrUnknown):
		w.Header().Set("Retry-After", "5")
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func main() {
	var err error
	if client, err = loquet.New(loquet.Config{}); err != nil {
		log.Fatal(err)
	}
	if db, err = sql.Open("postgres", ""); err != nil {
		log.Fatal(err)
	}
	db.SetMaxOpenConns(10)
	http.HandleFunc("POST /accounts/{id}/deposit/{amount}", deposit)
	log.Fatal(http.ListenAndServe("127.0.0.1:8000", nil))
}
