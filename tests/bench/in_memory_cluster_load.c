#include "in_memory_cluster_load.h"

#include "keys.h"

#include "lq_limits.h"

#include <stdlib.h>
#include <string.h>

#define LEASE_S LQ_SECONDS_MAX
#define WAIT_S  10

static struct cluster_clients *clients_of(struct cluster_load *load,
                                          const struct cluster_node *node)
{
    return &load->clients[node->id - 1];
}

/* ---- Choosing a worker's next request and handling its response. */

static void choose_key(struct cluster_load *load, struct cluster_worker *worker)
{
    worker->is_second = false;
    if (load->n_to_fill > 0) {
        worker->key = --load->n_to_fill;
        worker->is_second = true;
    } else {
        do {
            worker->key = lq_bench_random_below(&load->random, load->n_keys);
        } while (load->keys[worker->key].is_busy);
    }
    load->keys[worker->key].is_busy = true;
}

/* Returns the worker's next request: a release if its key is held, otherwise an acquire. */
static struct lq_frame next_request(const struct cluster_load *load,
                                    const struct cluster_worker *worker,
                                    uint8_t key[CLUSTER_KEY_LEN])
{
    struct lq_frame frame = {.key_len = CLUSTER_KEY_LEN, .key = key};
    lq_bench_key_write(key, CLUSTER_KEY_LEN, LQ_BENCH_KEY_LOAD, worker->key);
    if (load->keys[worker->key].token == 0) {
        frame.op = LQ_OP_CLAIM;
        frame.wait_ms = 1000 * WAIT_S;
        frame.lease_ms = 1000 * LEASE_S;
        frame.limit = 1;
        frame.claim = (struct lq_claim){.id = {1}, .attempt = 1}; /* no two workers share a key */
        frame.owner = worker->number + 1;
    } else {
        frame.op = LQ_OP_RELEASE;
        frame.token = load->keys[worker->key].token;
    }
    return frame;
}

/* Handles a worker's response. `token` is the granted token, or 0 for a release. */
static void on_response(struct cluster_load *load, struct cluster_clients *clients,
                        struct cluster_worker *worker, uint64_t token)
{
    struct cluster_key *key = &load->keys[worker->key];
    cluster_check((key->token == 0) == (token != 0), "unexpected response type");
    key->token = token;
    if (worker->is_second) {
        key->is_busy = false;
        load->pairs++;
        choose_key(load, worker);
    } else {
        worker->is_second = true;
    }
    lq_list_append(&clients->ready, &worker->in_ready);
}

/* ---- Workers that call the backend directly, without client sessions. */

static void read_responses(struct cluster_load *load, struct cluster_clients *clients,
                           struct lq_backend *backend)
{
    struct lq_answer answer;
    while (backend->ops->take(backend, &answer)) {
        if (answer.kind != LQ_ANSWER_OPEN) {
            cluster_check(answer.kind == LQ_ANSWER_GRANTED || answer.kind == LQ_ANSWER_RELEASED,
                          "a request failed");
            on_response(load, clients, &load->workers[answer.request->owner - 1], answer.token);
        }
    }
}

static void submit(struct cluster_load *load, struct cluster_worker *worker,
                   struct lq_backend *backend)
{
    struct lq_request *request = worker->request;
    struct lq_frame frame = next_request(load, worker, request->key);
    request->op = frame.op == LQ_OP_CLAIM ? LQ_OP_ACQUIRE : frame.op;
    request->claim = frame.claim;
    request->limit = 1;
    request->wait_ms = frame.wait_ms;
    request->lease_ms = frame.lease_ms;
    request->token = frame.token;
    backend->ops->submit(backend, request);
}

static void iterate_direct(struct cluster_load *load, struct cluster_clients *clients,
                           struct cluster_node *node)
{
    struct lq_backend *backend = lq_replica_backend(node->replica);
    struct lq_list *member;
    backend->ops->begin(backend, node->cluster->now_ms);
    read_responses(load, clients, backend);
    while ((member = lq_list_take(&clients->ready)) != NULL) {
        submit(load, LQ_CONTAINER(member, struct cluster_worker, in_ready), backend);
        /* Read the responses after each request, as the server's session code does. */
        read_responses(load, clients, backend);
    }
    backend->ops->end(backend);
    read_responses(load, clients, backend);
}

/* ---- Workers that send protocol frames through a client session. */

static void send_requests(struct cluster_load *load, struct cluster_clients *clients)
{
    struct lq_list *member;
    size_t at = 0;
    while ((member = lq_list_take(&clients->ready)) != NULL) {
        struct cluster_worker *worker = LQ_CONTAINER(member, struct cluster_worker, in_ready);
        uint8_t key[CLUSTER_KEY_LEN], bytes[LQ_FRAME_MAX];
        struct lq_frame frame = next_request(load, worker, key);
        lq_buffer_add(&clients->output, bytes, lq_request_encode(&frame, bytes, sizeof bytes));
        if (frame.op == LQ_OP_RELEASE) {
            lq_list_append(&clients->releases, &worker->in_releases);
        }
    }
    while (at < clients->output.len && lq_session_wants_input(clients->session)) {
        size_t left = clients->output.len - at;
        size_t len = left < LQ_READ_BYTES ? left : LQ_READ_BYTES;
        lq_session_input(clients->session, clients->output.bytes + at, len);
        at += len;
    }
    cluster_check(at == clients->output.len, "session did not accept all input");
    clients->output.len = 0;
}

static void on_response_frame(struct cluster_load *load, struct cluster_clients *clients,
                              const struct lq_frame *frame)
{
    struct lq_list *member;
    if (frame->op == LQ_OP_ACQUIRE) {
        on_response(load, clients, &load->workers[frame->owner - 1], frame->token);
        return;
    }
    cluster_check(frame->op == LQ_OP_RELEASE, "a request failed");
    member = lq_list_take(&clients->releases);
    cluster_check(member != NULL, "response matches no request");
    on_response(load, clients, LQ_CONTAINER(member, struct cluster_worker, in_releases), 0);
}

static void receive_responses(struct cluster_load *load, struct cluster_clients *clients)
{
    struct lq_buffer *input = &clients->input;
    struct lq_view view;
    struct lq_frame frame;
    size_t at = 0, used;
    while (lq_session_views(clients->session, &view, 1) > 0) {
        lq_buffer_add(input, view.bytes, view.len);
        lq_session_wrote(clients->session, view.len);
    }
    while (lq_response_decode(input->bytes + at, input->len - at, &frame, &used) ==
           LQ_DECODED_FRAME) {
        on_response_frame(load, clients, &frame);
        at += used;
    }
    cluster_check(at == input->len, "truncated response");
    input->len = 0;
}

static void iterate_session(struct cluster_load *load, struct cluster_clients *clients,
                            struct cluster_node *node)
{
    if (clients->session != NULL) {
        send_requests(load, clients);
    }
    lq_hub_iterate(node->hub, node->cluster->now_ms);
    while (lq_hub_take_touched(node->hub) != NULL) {
        receive_responses(load, clients);
    }
    node->has_more = !lq_list_is_empty(&clients->ready);
}

static void on_iteration(void *context, struct cluster_node *node)
{
    struct cluster_load *load = context;
    struct cluster_clients *clients = clients_of(load, node);
    if (node->cluster->now_ms >= load->late_from_ms) {
        lq_list_splice(&clients->ready, &clients->late);
    }
    (node->hub == NULL ? iterate_direct : iterate_session)(load, clients, node);
}

/* ---- Setup and teardown. */

/* Starts a worker. Half of a node's workers start 1 ms late, so that acquires and releases are
 * about evenly mixed. Otherwise all workers would acquire and release in lockstep. */
static void start_worker(struct cluster_load *load, struct cluster_clients *clients,
                         struct cluster_worker *worker)
{
    bool is_late = worker->number / CLUSTER_NODES % 2 == 1;
    lq_list_init(&worker->in_releases);
    lq_list_init(&worker->in_ready);
    lq_list_append(is_late ? &clients->late : &clients->ready, &worker->in_ready);
    choose_key(load, worker);
}

static void *allocate(size_t n, size_t bytes)
{
    void *memory = calloc(n, bytes);
    cluster_check(memory != NULL, "out of memory");
    return memory;
}

static struct lq_request *new_request(uint32_t number)
{
    struct lq_request *request = allocate(1, sizeof *request + CLUSTER_KEY_LEN);
    request->key_len = CLUSTER_KEY_LEN;
    request->owner = number + 1;
    return request;
}

void cluster_load_start(struct cluster_load *load, struct cluster *cluster,
                        const struct cluster_load_options *options)
{
    *load = (struct cluster_load){.n_workers = options->n_workers,
                                  .n_keys = options->n_keys,
                                  .n_to_fill = options->held ? options->n_keys : 0,
                                  .random = options->seed};
    load->workers = allocate(load->n_workers, sizeof *load->workers);
    load->keys = allocate(load->n_keys, sizeof *load->keys);
    for (int i = 0; i < CLUSTER_NODES; i++) {
        struct cluster_clients *clients = &load->clients[i];
        struct cluster_node *node = &cluster->nodes[i];
        lq_list_init(&clients->ready);
        lq_list_init(&clients->late);
        lq_list_init(&clients->releases);
        if (node->hub != NULL && (options->from_all || node == cluster_leader(cluster))) {
            clients->session = lq_session_new(node->hub, NULL);
        }
    }
    for (uint32_t i = 0; i < load->n_workers; i++) {
        struct cluster_worker *worker = &load->workers[i];
        struct cluster_node *node =
            options->from_all ? &cluster->nodes[i % CLUSTER_NODES] : cluster_leader(cluster);
        worker->number = i;
        worker->request = options->with_sessions ? NULL : new_request(i);
        start_worker(load, clients_of(load, node), worker);
    }
    load->late_from_ms = cluster->now_ms + 2;
    cluster->clients = load;
    cluster->run_clients = on_iteration;
}

void cluster_load_stop(struct cluster_load *load)
{
    for (uint32_t i = 0; i < load->n_workers; i++) {
        free(load->workers[i].request);
    }
    for (int i = 0; i < CLUSTER_NODES; i++) {
        lq_buffer_done(&load->clients[i].input);
        lq_buffer_done(&load->clients[i].output);
    }
    free(load->workers);
    free(load->keys);
}
