/* An LD_PRELOAD library that makes libraft 0.22.1 act like another revision. LQ_LIBRAFT selects it:
 *
 *   copies     An update's entries are in a new array, and each event's configuration is copied.
 *              The caller frees both, as in upstream's revisions after 0.22.1.
 *   lends      An update's entries are in an array that the library keeps.
 *   misplaces  Updates give their entries the wrong index.
 *   frees      The library frees the batch of stored entries, which belongs to its caller.
 *   layout     The private fields of `struct raft` are not where raft.h says. */
#include <dlfcn.h>
#include <raft.h>
#include <stdlib.h>
#include <string.h>

#define EXPORTED __attribute__((visibility("default")))

static bool is_mode(const char *name)
{
    const char *mode = getenv("LQ_LIBRAFT");
    return mode != NULL && strcmp(mode, name) == 0;
}

static struct raft_configuration *configuration_of(struct raft_event *event)
{
    if (event->type == RAFT_START && event->start.metadata != NULL) {
        return &event->start.metadata->configuration;
    }
    if (event->type == RAFT_RECEIVE && event->receive.message->type == RAFT_INSTALL_SNAPSHOT) {
        return &event->receive.message->install_snapshot.conf;
    }
    if (event->type == RAFT_PERSISTED_SNAPSHOT) {
        return &event->persisted_snapshot.metadata.configuration;
    }
    if (event->type == RAFT_SNAPSHOT) {
        return &event->snapshot.metadata.configuration;
    }
    return event->type == RAFT_CONFIGURATION ? &event->configuration.conf : NULL;
}

static struct raft_configuration copy_of(const struct raft_configuration *from)
{
    struct raft_configuration copy;
    raft_configuration_init(&copy);
    for (unsigned i = 0; i < from->n; i++) {
        const struct raft_server *server = &from->servers[i];
        if (raft_configuration_add(&copy, server->id, server->address, server->role) != 0) {
            abort();
        }
    }
    return copy;
}

static void change_entries(struct raft_update *update)
{
    static struct raft_entry lent[1 << 16];
    size_t len = update->entries.n * sizeof *lent;
    if (is_mode("copies")) {
        update->entries.batch = memcpy(raft_malloc(len), update->entries.batch, len);
    } else if (is_mode("lends") && len <= sizeof lent) {
        update->entries.batch = memcpy(lent, update->entries.batch, len);
    } else if (is_mode("misplaces")) {
        update->entries.index++;
    } else if (is_mode("frees")) {
        raft_free(update->entries.batch[0].batch);
    }
}

EXPORTED int raft_step(struct raft *r, struct raft_event *event, struct raft_update *update)
{
    struct raft_configuration *given = is_mode("copies") ? configuration_of(event) : NULL;
    struct raft_configuration original = {0};
    int (*real)(struct raft *, struct raft_event *, struct raft_update *);
    void *symbol = dlsym(RTLD_NEXT, "raft_step");
    int code;
    memcpy((void *)&real, (const void *)&symbol, sizeof real);
    if (given != NULL) {
        original = *given;
        *given = copy_of(&original);
    }
    code = real(r, event, update);
    if (given != NULL) {
        *given = original;
    }
    if (code == 0 && (update->flags & RAFT_UPDATE_ENTRIES)) {
        change_entries(update);
    }
    return code;
}

EXPORTED void raft_set_election_timeout(struct raft *r, unsigned msecs)
{
    *(is_mode("layout") ? &r->heartbeat_timeout : &r->election_timeout) = msecs;
}
