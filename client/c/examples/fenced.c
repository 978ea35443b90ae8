/* Fencing with SQLite: a holder stores its token in a row before it reads, and writes only if the
 * row still has that token. No update is lost, even if a holder was paused past its lease.
 *
 *     fenced ENDPOINTS DATABASE NAME [SLEEP_S]
 *
 * Acquires NAME, reads its counter, optionally sleeps, and writes the next value. To see a stale
 * write rejected, sleep for longer than the 2 s lease, and start a second instance meanwhile. */
#include <loquet.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Tokens stay below 2^63, so they fit in an SQLite integer. */
static const char create[] =
    "CREATE TABLE IF NOT EXISTS counters (name TEXT PRIMARY KEY, token INTEGER, value INTEGER)";
static const char fence[] = "INSERT INTO counters VALUES (?1, ?2, 0) "
                            "ON CONFLICT (name) DO UPDATE SET token = max(token, ?2)";
static const char query[] = "SELECT value FROM counters WHERE name = ?1";
static const char update[] = "UPDATE counters SET value = ?3 + 1 WHERE name = ?1 AND token = ?2";

/* Runs one statement, which may use or return `*value`. Returns 0, or -1 on error. */
static int execute(sqlite3 *db, const char *sql, const char *name, sqlite3_int64 token,
                   sqlite3_int64 *value)
{
    sqlite3_stmt *statement = NULL;
    int status = sqlite3_prepare_v2(db, sql, -1, &statement, NULL);
    if (status == SQLITE_OK) {
        (void)sqlite3_bind_text(statement, 1, name, -1, SQLITE_STATIC);
        (void)sqlite3_bind_int64(statement, 2, token);
        (void)sqlite3_bind_int64(statement, 3, *value);
        while ((status = sqlite3_step(statement)) == SQLITE_ROW) {
            *value = sqlite3_column_int64(statement, 0);
        }
    }
    (void)sqlite3_finalize(statement);
    return status == SQLITE_DONE ? 0 : -1;
}

/* Returns 1 if the counter was written, 0 if the token is stale, or -1 on error. */
static int increment(const char *path, const char *name, sqlite3_int64 token, unsigned sleep_s)
{
    sqlite3 *db = NULL;
    sqlite3_int64 value = 0;
    int changed = -1;
    if (sqlite3_open(path, &db) == SQLITE_OK && sqlite3_busy_timeout(db, 5000) == SQLITE_OK &&
        sqlite3_exec(db, create, NULL, NULL, NULL) == SQLITE_OK &&
        execute(db, fence, name, token, &value) == 0 &&
        execute(db, query, name, token, &value) == 0) {
        (void)sleep(sleep_s); /* simulates a long garbage collection pause */
        changed = execute(db, update, name, token, &value) == 0 ? sqlite3_changes(db) : -1;
    }
    if (changed < 0) {
        (void)fprintf(stderr, "fenced: %s\n", sqlite3_errmsg(db));
    }
    (void)sqlite3_close(db);
    return changed;
}

int main(int argc, char **argv)
{
    struct loquet_options options = {.size = sizeof options,
                                     /* TLS is off if none of these variables is set. */
                                     .cert = getenv("LOQUET_TLS_CERT"),
                                     .key = getenv("LOQUET_TLS_KEY"),
                                     .ca = getenv("LOQUET_TLS_CA")};
    struct loquet_lock_request request = {
        .size = sizeof request, .wait_ms = 10000, .lease_ms = 2000};
    struct loquet_ticket *ticket;
    struct loquet_client *client;
    struct loquet_why why;
    enum loquet_result result;
    int changed;

    if (argc < 4) {
        (void)fprintf(stderr, "usage: fenced ENDPOINTS DATABASE NAME [SLEEP_S]\n");
        return 64;
    }
    options.endpoints = argv[1];
    client = loquet_open_with(&options, &why);
    if (client == NULL) {
        (void)fprintf(stderr, "fenced: %s\n", why.text);
        return 1;
    }
    request.key = argv[3];
    result = loquet_lock(client, &request, &ticket, &why);
    if (result != LOQUET_ACQUIRED) {
        (void)fprintf(stderr, "fenced: %s %s\n", loquet_result_text(result), why.text);
        loquet_close(client);
        return 1;
    }
    changed = increment(argv[2], argv[3], (sqlite3_int64)loquet_ticket_token(ticket),
                        argc > 4 ? (unsigned)strtoul(argv[4], NULL, 10) : 0);
    (void)printf("%s %llu\n",
                 changed == 1   ? "written"
                 : changed == 0 ? "refused"
                                : "failed",
                 (unsigned long long)loquet_ticket_token(ticket));
    (void)loquet_release(ticket, NULL);
    loquet_ticket_free(ticket);
    loquet_close(client);
    return changed == 1 ? 0 : 1;
}
