# The one definition of the admin API's routes and fields, and the source of docs/reference/admin-api.md.
# tests/server/integration/test_admin_openapi.py compares it with lq_admin_route.c and with real responses.
# OpenAPI Generator accepts at most 50 aliases of lists and maps, and its clients send Content-Type only with a declared body.
# They read an integer without a format as 32 bits, discard a response without a schema, take the first match of anyOf, and
# send null for a body that is not required. The server also accepts a missing body if none of its fields is required.
openapi: 3.1.0
info:
  title: Loquet admin API
  version: '1'
  description: |-
    This API is for operators. Applications take locks through the separate [HTTP API](../../docs/programs/http.md).

    If the default admin port is in use, the server warns and runs without this API. If a configured address is in use, it does not start.

    ## Access

    With TLS, the API uses HTTPS and enforces the [ACL](../../docs/operate/access.md#control-access-with-an-acl). Without TLS,
    `Host` must be an IP address, `localhost`, the server's `name`, its machine's name as `hostname` prints it, or the host of its admin
    address or of a member's peer address. This prevents DNS rebinding. `/livez` and `/readyz` are exempt. So are requests with the
    header `Sec-Loquet-Client: 1`, which `loquet` sends and no web page can.

    A POST needs `Content-Type: application/json`, which prevents cross-site requests.

    ## Consistency

    A read returns the node's local state, even during a partition, so it is not linearizable. **A node that is not ready may return
    stale data.** In a response about locks, `as_of` says which moment it reflects and whether the node was ready.

    Send cluster changes to the leader, which other nodes name in a 409 response. Changes are idempotent, so repeat one while it
    returns 202. A 200 means that the change is in the leader's log, but it
    [may not be committed yet](../../docs/reference/admin-api.md#response-done). The leader logs the caller's address and the optional
    `Loquet-By` header.

    ## Encoding and paging

    Percent-encode parameters; `+` is a space. Keys, names, identities and values are untrusted, so escape them for display. A key can
    contain any character except line feed.

    A field of a response is always present unless its description begins with "Only". Fields are stable, but new ones may be added.
    `null` means unknown or never. Fencing tokens and `incarnation` are strings, because many JSON parsers round 64-bit integers. All
    numbers are below 2^53.

    To get a listing's next page, pass its `next` as `after`, until `next` is `null`. Other lists take an `offset`.

    ## Errors and limits

    An error has a stable code in `error`, and a `message`. After a 504 or a broken connection, a change may still take effect.

    At most 48 requests about locks run at once, and further ones get 503. One client with a certificate may use at most three quarters
    of the capacity that other clients leave free.

    Be ready to reconnect: the server closes a connection that completes no request for 10 s, and evicts idle ones from a full port.
    A client that half-closes its connection may get no response.
servers: [{url: 'http://127.0.0.1:7313'}]
tags:
  - name: Server
  - name: Locks
    description: The [web UI and commands](../../docs/operate/troubleshooting.md#see-who-holds-a-lock) are built on these routes.
  - name: Revocations
    description: >-
      These routes [revoke access](../../docs/operate/access.md#revoke-access). A change needs a server with `ca`, and without `in_memory`.
  - name: Backups
    description: These routes need a cluster. See [Backup](../../docs/operate/backup.md).
  - name: Cluster
    description: >-
      These routes need a cluster. Send a change to the leader, except for `init`, `join` and `rejoin`, which go to the node
      that they change. See [Nodes](../../docs/operate/nodes.md).

paths:
  /v1/status:
    get:
      tags: [Server]
      summary: Get the status
      x-permission: &see-any '`see` on any key'
      responses:
        '200':
          description: The status of a cluster node or of an in-memory server.
          content:
            application/json:
              schema: {anyOf: [{$ref: '#/components/schemas/NodeStatus'}, {$ref: '#/components/schemas/ServerStatus'}]}
        default: {$ref: '#/components/responses/Refused'}
  /v1/activity:
    get:
      tags: [Server]
      summary: Get recent activity
      x-permission: *see-any
      responses:
        '200': {description: The activity., content: {application/json: {schema: {$ref: '#/components/schemas/Activity'}}}}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /livez:
    get:
      tags: [Server]
      summary: Check liveness
      x-permission: none
      responses:
        '200': {description: "The server runs. The body is `ok`.", content: {text/plain: {schema: {type: string}}}}
  /readyz:
    get:
      tags: [Server]
      summary: Check readiness
      x-permission: none
      responses:
        '200':
          description: "The server is [ready](../../docs/start/guarantees.md#readiness). The body is `ready`."
          content: {text/plain: {schema: {type: string}}}
        '503':
          description: The body is one line with the reason. A request with an unknown `Host` gets none.
          content: {text/plain: {schema: {type: string}}}
  /metrics:
    get:
      tags: [Server]
      summary: Get the metrics
      x-permission: *see-any
      responses:
        '200':
          description: "The [metrics](../../docs/reference/metrics.md), in the Prometheus text format."
          content: {text/plain: {schema: {type: string}}}
        default: {$ref: '#/components/responses/Refused'}
  /:
    get:
      tags: [Server]
      summary: Get the web UI
      x-permission: *see-any
      responses:
        '200': {description: "The [web UI](../../docs/operate/access.md#open-the-web-ui).", content: {text/html: {schema: {type: string}}}}
        default: {$ref: '#/components/responses/Refused'}
  /v1/ping:
    get:
      tags: [Server]
      summary: Match a client port to its server
      description: >-
        Addresses do not prove that a client port and an admin port belong to the same server, for example behind a proxy. To
        check, send a [ping](../../docs/internals/protocol.md#ping) with a random nonce to the client port, wait for the pong, keep the
        connection open, and send this request.
      x-permission: *see-any
      parameters: [{name: nonce, in: query, required: true, schema: {type: string}, description: The nonce in decimal.}]
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                properties:
                  seen: {type: boolean, description: "The nonce was the last ping on one of the 4,096 newest connections."}
        default: {$ref: '#/components/responses/Refused'}

  /v1/locks:
    get:
      tags: [Locks]
      summary: List locks
      description: >-
        Sorted by `age`, a grant that lasts throughout the listing appears exactly once, and a key that changes hands moves to
        the end. A shared key keeps its position while it has any holder. Listings run one at a time, interleaved with client
        requests. A page ends early at 32 KiB of keys, values and items.
      x-permission: &see-prefix '`see` on the prefix'
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: &prefix Selects the keys with this prefix.}
        - &holder
          name: holder
          in: query
          schema: {type: string, minLength: 1}
          description: >-
            Selects the grants of this identity (the first word of `name`), of this whole `name`, or from this `remote_address`.
            A row then shows the oldest such holder, and a page may span several moments.
        - {name: waiting, in: query, schema: {type: boolean, default: false}, description: Selects the keys with waiters.}
        - name: sort
          in: query
          schema: {type: string, enum: [age, waiters], default: age}
          description: >-
            `age` puts the longest held first. `waiters` puts the longest queue first, implies `waiting`, and cannot be combined
            with `holder`.
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 250, default: 50},
           description: &limit Page size.}
        - {name: after, in: query, schema: {type: string}, description: &after The `next` of the previous response to this query.}
      responses:
        '200': {description: A page of locks., content: {application/json: {schema: {$ref: '#/components/schemas/Listing'}}}}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/lock:
    get:
      tags: [Locks]
      summary: Get one lock
      description: "`limit` and `offset` apply to both `holding` and `queue`, and each ends early at 32 KiB of values and slots."
      x-permission: &see-key '`see` on the key'
      parameters:
        - {name: key, in: query, required: true, schema: {type: string, minLength: 1}}
        - {name: token, in: query, schema: {type: string}, description: &token Selects the grant with this fencing token.}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 250, default: 50}, description: *limit}
        - {name: offset, in: query, schema: {type: integer, format: int64, minimum: 0, maximum: 20000},
           description: &offset Entries to skip.}
      responses:
        '200':
          description: The holders and waiters. A key without any also gets this response.
          content: {application/json: {schema: {$ref: '#/components/schemas/Lock'}}}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/pool:
    get:
      tags: [Locks]
      summary: List the slots of a pool
      x-permission: *see-key
      parameters:
        - {name: key, in: query, required: true, schema: {type: string, minLength: 1}}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 250, default: 50}, description: *limit}
        - {name: offset, in: query, schema: {type: integer, format: int64, minimum: 0, maximum: 65534}, description: The first slot.}
      responses:
        '200': {description: A page of slots., content: {application/json: {schema: {$ref: '#/components/schemas/Pool'}}}}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/history:
    get:
      tags: [Locks]
      summary: Get the history of a key
      x-permission: *see-key
      parameters:
        - {name: key, in: query, required: true, schema: {type: string, minLength: 1}}
        - {name: token, in: query, schema: {type: string}, description: *token}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 250, default: 50}, description: *limit}
        - name: lost
          in: query
          schema: {type: boolean, default: false}
          description: Selects only `expired`, `forced`, `late_renewal`, `late_release`, and `released` by another identity.
      responses:
        '200': {description: The recent events., content: {application/json: {schema: {$ref: '#/components/schemas/History'}}}}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/lock/release:
    post:
      tags: [Locks]
      summary: Force a release
      description: >-
        Ends the grant with this fencing token and no other, so the request is idempotent. Any node accepts it, and responds
        after the commit.
      x-permission: &admin-key '`admin` on the key'
      parameters: [{name: key, in: query, required: true, schema: {type: string, minLength: 1}}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [token]
              properties:
                token: {type: string, description: The holder's fencing token.}
                reason: {type: string, description: &reason The server truncates it to 200 bytes.}
                by: &by
                  type: string
                  description: >-
                    Who asks. The server prefixes it with the caller's address or certificate name, and truncates it to 200 bytes.
      responses:
        '200':
          description: The grant has ended, and the next waiter has the key unless it is reserved. Reservations remain.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: '#/components/schemas/Reservations'
                  - {type: object, properties: {result: {type: string, enum: [released]}}}
        '409':
          description: "`not_held`: the token does not hold the key."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/grants:
    get:
      tags: [Locks]
      summary: Preview a bulk release
      description: &repeat >-
        Each request works for about half a second. Repeat it with `after` set to `next` until that is null, and add up the
        counts. Any node can continue, and every request is idempotent.
      x-permission: *see-prefix
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: *prefix}
        - *holder
        - {name: after, in: query, schema: {type: string}, description: *after}
        - {name: up_to, in: query, schema: {type: string}, description: "The highest token to include, from the first response."}
        - {name: table_id, in: query, schema: {type: string}, description: &table From the first response of the preview.}
      responses:
        '200': {description: What matches., content: {application/json: {schema: {$ref: '#/components/schemas/Preview'}}}}
        '409':
          description: "`other_table`: `table_id` is from another cluster, or from before an in-memory server's restart."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '503':
          description: "`unavailable`: the node has not seen the token `up_to`. `busy`: try again."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        default: {$ref: '#/components/responses/Refused'}
  /v1/grants/release:
    post:
      tags: [Locks]
      summary: Release many locks
      description: *repeat
      x-permission: '`admin` on the prefix'
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: *prefix}
        - *holder
        - {name: all, in: query, schema: {type: boolean}, description: Must be true if there is neither `prefix` nor `holder`.}
        - {name: after, in: query, schema: {type: string}, description: *after}
        - {name: up_to, in: query, required: true, schema: {type: string}, description: From the first response of the preview.}
        - {name: table_id, in: query, schema: {type: string}, description: *table}
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object, required: [], properties: {reason: {type: string, description: *reason}, by: *by}}}
      responses:
        '200':
          description: The request has started. It keeps at most 512 releases in flight.
          content: {application/json: {schema: {$ref: '#/components/schemas/BulkRelease'}}}
        '409':
          description: "`other_table`: as for the preview."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '503':
          description: "`unavailable`: the node is not ready, or has not seen the token `up_to`."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        default: {$ref: '#/components/responses/Refused'}
  /v1/reservations:
    get:
      tags: [Locks]
      summary: List reservations
      description: A page ends early at 32 KiB, so advance `offset` by the number of reservations that you received.
      x-permission: *see-prefix
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: *prefix}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 250, default: 50}, description: *limit}
        - {name: offset, in: query, schema: {type: integer, format: int64, minimum: 0, maximum: 20000}, description: *offset}
      responses:
        '200':
          description: The reservations of all keys under `prefix`, oldest first.
          content:
            application/json:
              schema:
                type: object
                properties:
                  as_of: {$ref: '#/components/schemas/AsOf'}
                  total: {type: integer, format: int64, description: The number of reservations on all pages.}
                  reservations:
                    type: array
                    items: {allOf: [{$ref: '#/components/schemas/KeyState'}, {$ref: '#/components/schemas/Reservation'}]}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/runs:
    get:
      tags: [Locks]
      summary: List the latest runs
      description: >-
        Lists the latest run of each key that a job has used with `loquet run --once-per`, a library's `scheduled` or ShedLock.
        A page ends early at 32 KiB of keys and past runs.
      x-permission: *see-prefix
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: *prefix}
        - {name: limit, in: query, schema: {type: integer, format: int64, minimum: 1, maximum: 250, default: 50}, description: *limit}
        - {name: after, in: query, schema: {type: string}, description: *after}
        - {name: past, in: query, schema: {type: integer, format: int64, enum: [0, 1], default: 0}, description: "With 1, runs have `past`."}
        - name: sort
          in: query
          schema: {type: string, enum: [key, attention], default: key}
          description: >-
            `attention` lists the failed, lost and overdue runs first. The `recovered` ones follow, the newest problem first, and
            then the running ones. It takes `offset` instead of `after`, and `next` is always null.
        - name: offset
          in: query
          schema: {type: integer, format: int64, minimum: 0, maximum: 20000, default: 0}
          description: With `sort=attention`, the number of runs to skip.
      responses:
        '200':
          description: A page of runs, by default in the bytewise order of their keys.
          content: {application/json: {schema: {$ref: '#/components/schemas/Runs'}}}
        '503': {$ref: '#/components/responses/Busy'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/lock/reserve:
    post:
      tags: [Locks]
      summary: Reserve a key or an item
      description: >-
        Takes a key, or one item of its [pool](../../docs/jobs/pools.md), out of use. Reserving again replaces `reason`, `by` and any
        `pool`, and keeps the time. Any node accepts the request, also in quarantine, and responds after the commit.
      x-permission: *admin-key
      parameters: [{name: key, in: query, required: true, schema: {type: string, minLength: 1}}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [reason]
              properties:
                item: &item
                  type: string
                  description: The item, or in a pool that is only a size, the slot in decimal. Omit it for the whole key.
                reason: {type: string, description: *reason}
                by: *by
                expected: {$ref: '#/components/schemas/ExpectedReservation'}
                pool:
                  anyOf: [{type: array, items: {type: string}}, {type: integer, format: int64}]
                  description: The items or the size of the pool. An `item` needs it if the server does not know the pool.
      responses:
        '200': &reserved
          description: The change is committed.
          content: {application/json: {schema: {$ref: '#/components/schemas/ReservationChange'}}}
        '409':
          description: >-
            `no_list`: the server does not know the key's pool, so send `pool`. `no_item`: the pool has no such item.
            `pool_mismatch`: `pool` does not agree with the key's, and `message` says where. `too_many`: there are 1,000
            reservations already. `changed`: the reservation is not the `expected` one.
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/lock/unreserve:
    post:
      tags: [Locks]
      summary: Lift a reservation
      description: Lifts that one reservation. The request is idempotent, and any node accepts it, also in quarantine.
      x-permission: *admin-key
      parameters: [{name: key, in: query, required: true, schema: {type: string, minLength: 1}}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: []
              properties: {item: *item, by: *by, expected: {$ref: '#/components/schemas/ExpectedReservation'}}
      responses:
        '200': *reserved
        '409':
          description: "`changed`: the reservation is not the `expected` one."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '503': {$ref: '#/components/responses/Unavailable'}
        '504': {$ref: '#/components/responses/Unknown'}
        default: {$ref: '#/components/responses/Refused'}

  /v1/revocations:
    get:
      tags: [Revocations]
      summary: List revocations
      x-permission: '`see` on `*`'
      responses:
        '200':
          description: The revocations.
          content:
            application/json:
              schema:
                type: object
                properties:
                  as_of: {$ref: '#/components/schemas/AsOf'}
                  revocations: {type: array, items: {$ref: '#/components/schemas/Revocation'}}
        default: {$ref: '#/components/responses/Refused'}
    post:
      tags: [Revocations]
      summary: Revoke access
      x-permission: &admin-all '`admin` on `*`'
      requestBody: &subject
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [subject]
              properties:
                subject:
                  type: string
                  description: "A name, or `sha256:HEX`. A bearer token that the node knows is revoked by its digest."
                reason: {type: string, description: *reason}
      responses: &revoked
        '200':
          description: The change is committed and enforced.
          content:
            application/json:
              schema:
                type: object
                properties:
                  result: {type: string, enum: [done]}
                  revocation:
                    $ref: '#/components/schemas/Revocation'
                    description: "Only after revoking, or if a token given for lifting stays revoked by its digest."
                  has_permissions: {type: boolean, description: Only after revoking a name. An ACL rule applies to that name.}
                  is_known:
                    type: boolean
                    description: "Only with `revocation`. A bearer token, or an ACL rule that is not for every name, matches the subject."
        '202': {$ref: '#/components/responses/Started'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/revocations/lift:
    post: {tags: [Revocations], summary: Lift a revocation, x-permission: *admin-all, requestBody: *subject, responses: *revoked}

  /v1/snapshot:
    get:
      tags: [Backups]
      summary: Download a backup
      description: >-
        If necessary, the node first writes a new snapshot to its data directory, up to 1,000 holders or waiters per event loop
        iteration. It logs `hands out a snapshot`, with the caller's name.
      x-permission: &backup '`backup`, or `admin` on `*`'
      parameters:
        - name: index
          in: query
          schema: {type: integer, format: int64, minimum: 1}
          description: A log entry that the snapshot must include. The default is the node's commit index.
        - name: counts
          in: query
          schema: {type: string, enum: [when_sent, when_saved], default: when_sent}
          description: When the download counts as a backup. With `when_saved`, the client reports the result afterward.
      responses:
        '200':
          description: The file. A client that stalls for 10 s is disconnected.
          content: {application/octet-stream: {schema: {type: string, format: binary}}}
        '500':
          description: "`disk`: the node cannot open its snapshot."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '503':
          description: >-
            `unavailable`: the node is not ready. `busy`: there was no snapshot within 8 s, because the state is large, the disk
            is full, or four clients or a follower are receiving one. Retry with the same `index`.
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        default: {$ref: '#/components/responses/Refused'}
  /v1/snapshot/saved:
    post:
      tags: [Backups]
      summary: Report a saved backup
      x-permission: *backup
      requestBody: &empty {required: true, content: {application/json: {schema: {type: object, properties: {}}}}}
      responses: &recorded
        '200':
          description: The node has recorded the result.
          content: {application/json: {schema: {$ref: '#/components/schemas/Result'}}}
        default: {$ref: '#/components/responses/Refused'}
  /v1/snapshot/failed:
    post:
      tags: [Backups]
      summary: Report a failed backup
      x-permission: *backup
      requestBody: *empty
      responses: *recorded

  /v1/members:
    get:
      tags: [Cluster]
      summary: List members
      x-permission: *see-any
      responses:
        '200': {description: This node's view., content: {application/json: {schema: {$ref: '#/components/schemas/Membership'}}}}
        default: {$ref: '#/components/responses/Refused'}
    post:
      tags: [Cluster]
      summary: Add a standby
      x-permission: *admin-all
      requestBody: &new-member
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [node, address]
              properties:
                node: {type: integer, format: int64, minimum: 1, description: &new-id A node ID that the cluster has never used.}
                address: {type: string, description: &address "The peer address, as `HOST:PORT`."}
      responses: &changed
        '200': {$ref: '#/components/responses/Done'}
        '202': {$ref: '#/components/responses/Started'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Refused'}
  /v1/members/{node}/promote:
    post:
      tags: [Cluster]
      summary: Promote a standby
      description: Makes the standby a voter once it has caught up.
      x-permission: *admin-all
      parameters: [{name: node, in: path, required: true, schema: {type: integer, format: int64, minimum: 1}}]
      requestBody: *empty
      responses: *changed
  /v1/members/{node}/demote:
    post:
      tags: [Cluster]
      summary: Make a voter a standby
      x-permission: *admin-all
      parameters: [{name: node, in: path, required: true, schema: {type: integer, format: int64, minimum: 1}}]
      requestBody: *empty
      responses: *changed
  /v1/members/{node}/replace:
    post:
      tags: [Cluster]
      summary: Replace a member
      x-permission: *admin-all
      parameters: [{name: node, in: path, required: true, schema: {type: integer, format: int64, minimum: 1}}]
      requestBody: *new-member
      responses: *changed
  /v1/members/{node}/update:
    post:
      tags: [Cluster]
      summary: Change a member's address
      description: Repeat the request until it is done or refused.
      x-permission: *admin-all
      parameters: [{name: node, in: path, required: true, schema: {type: integer, format: int64, minimum: 1}}]
      requestBody:
        required: true
        content:
          application/json: {schema: {type: object, required: [address], properties: {address: {type: string, description: *address}}}}
      responses: *changed
  /v1/members/{node}/remove:
    post:
      tags: [Cluster]
      summary: Remove a member
      x-permission: *admin-all
      parameters: [{name: node, in: path, required: true, schema: {type: integer, format: int64, minimum: 1}}]
      requestBody: *empty
      responses: *changed
  /v1/members/{node}:
    delete:
      tags: [Cluster]
      summary: Remove a member by DELETE
      x-permission: *admin-all
      parameters: [{name: node, in: path, required: true, schema: {type: integer, format: int64, minimum: 1}}]
      responses: *changed
  /v1/leader/transfer:
    post:
      tags: [Cluster]
      summary: Transfer leadership
      description: The response is 400 `invalid` if the node is unreachable, has a full or hung disk, or has just failed to take over.
      x-permission: *admin-all
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: []
              properties:
                node: {type: integer, format: int64, description: The new leader. The default is the most up-to-date healthy voter.}
      responses: *changed
  /v1/cluster/init:
    post:
      tags: [Cluster]
      summary: Create a cluster
      description: >-
        Makes this empty node an initial member. Send it to each initial member, with the same random ID.
        [Never automate it](../../docs/install/by-hand.md#start-a-cluster).
      x-permission: *admin-all
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [cluster_id]
              properties:
                cluster_id: {type: string, description: &cluster-id 16 hexadecimal digits.}
                quarantine_ms:
                  {type: integer, format: int64, minimum: 0, default: 0, description: How long the new cluster grants no locks.}
      responses:
        '200': &stored
          description: The node has stored the change.
          content: {application/json: {schema: {$ref: '#/components/schemas/Result'}}}
        '409':
          description: >-
            `exists`: the node belongs to a cluster or is contacted by one, or it has seen a holder and `quarantine_ms` is 0.
            `busy`: the node is still listening for an existing cluster, so try again.
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        '500': &unwritable
          description: "`disk`: the node cannot write to its data directory."
          content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
        default: {$ref: '#/components/responses/Refused'}
  /v1/cluster/join:
    post:
      tags: [Cluster]
      summary: Join a cluster
      description: Restarts this empty node as if it had that `cluster_id` option. Its ID must never have voted in that cluster.
      x-permission: *admin-all
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [cluster_id], properties: {cluster_id: {type: string, description: *cluster-id}}}
      responses: &joined {'200': *stored, '500': *unwritable, default: {$ref: '#/components/responses/Refused'}}
  /v1/cluster/rejoin:
    post:
      tags: [Cluster]
      summary: Rejoin under a new ID
      description: Restarts this empty node with a new ID. Then replace the old member with it, or omit `replaces` and add it.
      x-permission: *admin-all
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [cluster_id, node]
              properties:
                cluster_id: {type: string, description: *cluster-id}
                node: {type: integer, format: int64, minimum: 1, description: *new-id}
                replaces: {type: integer, format: int64, description: The old member's ID.}
      responses: *joined
  /v1/cluster/end-quarantine:
    post:
      tags: [Cluster]
      summary: End the quarantine
      description: Read [what the quarantine protects](../../docs/operate/disaster-recovery.md#quarantine) first.
      x-permission: *admin-all
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: []
              properties:
                force: {type: boolean, description: Ends it even while another cluster responds at a former member's address.}
      responses: *changed
  /v1/cluster/raise:
    post:
      tags: [Cluster]
      summary: Raise the feature level
      description: Raises the feature level to the leader's highest, if all members support it.
      x-permission: *admin-all
      requestBody: *empty
      responses: *changed

components:
  responses:
    Done:
      description: >-
        The change is in the leader's log. It is committed once `log.commit_index` in the status reaches the current
        `log.last_index`, with the same leader and `term`.
      content: {application/json: {schema: {$ref: '#/components/schemas/Result'}}}
    Started:
      description: >-
        The change is in progress. Repeat the request until it is done, because the leader gives a change up if a node that it
        needs fails.
      content: {application/json: {schema: {$ref: '#/components/schemas/Result'}}}
    Conflict:
      description: >-
        The change has not started. `not_leader`: ask the `leader`. `busy`: another change is running, the node has not caught
        up, or too few of the remaining voters are healthy, so try again.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Busy:
      description: "`busy`: too many requests are running, or this one took more than 8 s. Try again."
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Unavailable:
      description: "`unavailable`: the node is not ready, and nothing has changed. Try another."
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Unknown:
      description: >-
        `unknown`: the change was not committed within 8 s. As after a broken connection, it may still take effect. Check the
        key, or retry.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Refused:
      description: |-
        The request had no effect.

        - 400 `invalid`: the change is impossible, the body is malformed, or a parameter is unknown, repeated or out of range.
        - 400 `single`: the route needs a cluster, and the server runs in memory.
        - 403 `tls`, `certificate`, `right`: the request lacks TLS, an accepted client certificate, or the permission.
        - 403 `host`: the server does not know the name in the `Host` header.
        - 404 `not_found`, 405 `method`, 415 `content_type`: the path, method or content type is wrong.
        - 413, 414, 431 `too_large`: the body exceeds 4,096 bytes (1 MiB to reserve), the URL and headers exceed 16 KiB, or there
          are more than 200 query parameters, or more than 200 headers and cookies.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}

  schemas:
    ServerStatus:
      type: object
      properties:
        version: {type: string, description: The server's release.}
        name: {type: string}
        uptime_ms: {type: integer, format: int64}
        role: &role
          type: string
          enum: [leader, follower, candidate, waiting, single]
          description: A `waiting` node is not yet in a cluster, and `single` means an in-memory server.
        ready: {type: boolean, description: &ready The result of `/readyz`.}
        not_ready: &not-ready {type: string, description: "The reason, or an empty string."}
        stopping: {type: boolean, description: Shutdown has begun.}
        connections: &connections {type: integer, format: int64, description: Open client connections.}
        longest_turn_us:
          {type: integer, format: int64, description: The CPU time of the longest event loop iteration; 0 without `--turn-stats`.}
        level:
          type: object
          properties:
            active: {type: integer, format: int64, description: "The [feature level](../../docs/operate/nodes.md#raise-the-feature-level) in use."}
            highest: {type: integer, format: int64, description: The highest level of this release.}
            not_ready:
              type: array
              description: The members that are not known to support `highest`.
              items: {type: object, properties: {node: {type: integer, format: int64}, reason: {type: string}}}
        security: {anyOf: [{$ref: '#/components/schemas/Security'}, {type: 'null'}], description: Null without TLS.}
        caller:
          type: object
          description: Only for a client with a certificate.
          properties:
            name: {type: string}
            left_s: &left-s
              {type: integer, format: int64, description: "The time until the certificate expires, which is negative afterward."}
            expiring: {type: boolean, description: Its warning period has begun.}
            permissions:
              type: array
              items:
                type: object
                properties:
                  right: {type: string}
                  key: {type: string, description: Only for a rule on one key.}
                  prefix: {type: string, description: Only for a rule on a prefix.}
            more: {type: boolean, description: There are more permissions than the 100 that are listed.}
        revocations: {type: integer, format: int64, description: The number of revoked subjects.}
        pending_restart: {type: array, items: {type: string}, description: The changed options that the last reload could not apply.}
        config_error: {type: string, description: Only if the last reload found the configuration invalid.}
        warnings:
          type: array
          description: >-
            Each message gives its remedy. The codes are `no_tls`, `no_spare_voter`, `slow_disk`, `hung_disk`, `low_disk`,
            `data_in_memory`, `data_on_overlay`, `acl_mismatch`, `settings_mismatch`, `pending_restart`, `pending_reload`,
            `no_recent_backup`, `backup_failed`, `address_mismatch`, `no_member_address` and `clock_differs`.
          items: {type: object, properties: {code: {type: string}, message: {type: string}}}
        table:
          type: object
          properties:
            keys: {type: integer, format: int64, description: &keys The keys with a holder or a waiter in the whole table.}
            waiters: {type: integer, format: int64, description: &waiters The waiters in the whole table.}
            state_bytes: {type: integer, format: int64, description: The table's memory.}
            last_token: {type: string, description: The latest fencing token.}
            time_ms: {type: integer, format: int64, description: Cluster time as applied.}
            clock_ms: {type: integer, format: int64, description: Cluster time as estimated now.}
        limits:
          type: object
          properties:
            max_keys: {$ref: '#/components/schemas/Limit'}
            max_waiters: {$ref: '#/components/schemas/Limit'}
            max_state_bytes: {$ref: '#/components/schemas/Limit'}
            max_connections: {$ref: '#/components/schemas/Limit'}
            reservations: {$ref: '#/components/schemas/Limit'}
            pool_lists: {$ref: '#/components/schemas/Limit'}
            pool_list_bytes: {$ref: '#/components/schemas/Limit'}
            run_records: {$ref: '#/components/schemas/Limit'}
            lock_quota: &quota
              anyOf: [{$ref: '#/components/schemas/Usage'}, {type: 'null'}]
              description: The identity that is closest to its quota, or null if the option is not set.
            connection_quota: *quota
        lock_quota_enforced: {type: boolean, description: Only with a `lock_quota`. It is always true.}
        largest_users:
          type: [object, 'null']
          description: Null unless the caller has `see` on `*`.
          properties:
            locks:
              type: array
              items: {$ref: '#/components/schemas/Usage'}
              description: The five identities with the most holders plus waiters.
            connections:
              type: array
              items: {$ref: '#/components/schemas/Usage'}
              description: The five identities with the most connections to this node.
        requests:
          type: object
          description: Counts for this node's clients since startup.
          properties:
            all: {type: integer, format: int64}
            granted: {type: integer, format: int64}
            timeouts: {type: integer, format: int64, description: Acquires that failed because the key was held.}
            busy: {type: integer, format: int64, description: "Acquires that were refused at a limit, without a leader or during shutdown."}
            errors: {type: integer, format: int64, description: Invalid frames.}
            taken_back: {type: integer, format: int64, description: Grants that were released because their client had disconnected.}
        watches:
          type: object
          properties:
            active: {type: integer, format: int64, description: The watches of this node's clients.}
            events: {type: integer, format: int64, description: The events sent since startup.}
            refused: {type: integer, format: int64, description: The watches refused at a limit since startup.}
        http:
          type: object
          description: Only with the [HTTP API](../../docs/programs/http.md).
          properties:
            address: {type: string}
            connections: {type: integer, format: int64}
            watches: {type: integer, format: int64}
            tokens: {type: integer, format: int64, description: The number of bearer tokens.}
            responses:
              type: object
              additionalProperties: {type: integer, format: int64}
              description: "Counts since startup by error code, or `ok`."
    NodeStatus:
      allOf:
        - $ref: '#/components/schemas/ServerStatus'
        - $ref: '#/components/schemas/Membership'
        - type: object
          properties:
            instance_id: {type: [string, 'null'], description: "The ID that [clients compare](../../docs/internals/protocol.md#instance-id)."}
            serving: {type: boolean, description: Client requests are accepted into the log.}
            health:
              type: string
              enum: [ok, slow_disk, behind, hung_disk, full_disk, unreachable]
              description: >-
                `slow_disk`: the node is healthy, but each of its last three writes took 200 ms or more. `behind`: it lacks entries that
                were committed four election timeouts ago, or its log has stalled. `hung_disk`: a write has been pending for 5 s, or for up
                to 20 s on a slow disk. `full_disk`: it has no room for its log. `unreachable`: it is disconnected or frozen. A node that is
                behind, hung or full is not ready.
            election_ms: {type: integer, format: int64, description: The time that an election is currently given.}
            boot: {type: integer, format: int64, description: A number that increases with every start.}
            incarnation: {type: string, description: Identifies this run of the node in the cluster.}
            durable: {type: boolean, description: The `durable` option is set.}
            alone: {type: boolean, description: The node is the only member and was set up as such.}
            restored: {type: boolean, description: The cluster began with a restore or a recovery.}
            drill: {type: boolean, description: The cluster was restored with `--drill`.}
            replaced_by: {type: [string, 'null'], description: The ID of a restored cluster that probes this node as a former member.}
            peer: {type: string, description: The `peer` option.}
            address_mismatch: {type: boolean, description: The member address does not lead to this node.}
            empty: {type: boolean, description: The node has no Raft state.}
            replaces: {type: [integer, 'null'], format: int64, description: The member that this node was assigned to replace.}
            next_node: {type: [integer, 'null'], format: int64, description: An unused node ID.}
            backup_ago_ms: {type: [integer, 'null'], format: int64, description: The time since a backup was saved.}
            backup_failed_ago_ms: {type: [integer, 'null'], format: int64, description: The time since a backup failed.}
            drift:
              type: array
              description: The settings that differ between members.
              items:
                type: object
                properties:
                  setting: {type: string}
                  nodes: {type: array, items: {type: integer, format: int64}, description: The nodes in the minority.}
                  reference: {type: integer, format: int64, description: A node of the majority.}
            creation:
              type: [object, 'null']
              description: Null except on an empty initial member. `loquet cluster init` checks these fields.
              properties:
                state:
                  type: string
                  enum: [awaits_init, forming, forbidden]
                  description: Creation is `forbidden` once a peer has reported that the cluster already exists.
                initialized: {type: boolean}
                members_hash: {type: [string, 'null'], description: A hash of the configured initial members and cluster name.}
                listen_left_ms: {type: integer, format: int64}
                existing_cluster: {type: [string, 'null']}
                holders_left_ms: {type: integer, format: int64, description: How long locks of an earlier cluster may still be held.}
                quarantine_ms: {type: integer, format: int64}
            forming:
              type: array
              description: The initial members, until all have connected.
              items:
                type: object
                properties:
                  node: {type: integer, format: int64}
                  met: {type: boolean}
                  reason: {type: string, description: Why the member was not met.}
            quarantine:
              type: object
              properties:
                active: {type: boolean}
                left_ms: {type: integer, format: int64}
                former_members: {type: integer, format: int64, description: The number of former members that are probed.}
                other_instance:
                  type: [object, 'null']
                  description: Another cluster that responds at one of their addresses.
                  properties: {address: {type: string}, cluster_id: {type: [string, 'null']}}
            peers:
              type: array
              items:
                type: object
                properties:
                  node: {type: integer, format: int64}
                  up: {type: boolean}
                  reason: {type: string, description: Why the link is down.}
                  changed_ago_ms: {type: [integer, 'null'], format: int64, description: The time since the link went up or down.}
                  heard_ago_ms: {type: [integer, 'null'], format: int64, description: The time since the peer's last message.}
                  match_index: {type: integer, format: int64, description: The Raft match index; 0 except on the leader.}
                  health: {type: string, enum: [ok, slow_disk, behind, hung_disk, full_disk, unreachable]}
                  full: {type: boolean, description: The peer reads too slowly.}
                  queued_bytes: {type: integer, format: int64}
                  sent_bytes: {type: integer, format: int64}
                  received_bytes: {type: integer, format: int64}
            log:
              type: object
              properties:
                first_index: {type: integer, format: int64, description: The first entry that is retained.}
                last_index: {type: integer, format: int64}
                durable_index: {type: integer, format: int64, description: The last entry that is synced on this node.}
                commit_index: {type: integer, format: int64}
                applied_index: {type: integer, format: int64}
                snapshot_index: {type: integer, format: int64}
                bytes: {type: integer, format: int64, description: The log's memory.}
            queues:
              type: object
              properties:
                outbox_bytes: {type: integer, format: int64, description: Commands that await an outcome.}
                held_requests: {type: integer, format: int64, description: Requests that have not yet been sent to a leader.}
                effect_bytes: {type: integer, format: int64, description: Pending disk and network work.}
            disk:
              type: object
              properties:
                full: {type: boolean}
                free_bytes: {type: integer, format: int64}
                writes: {type: integer, format: int64, description: Writes to the journal.}
                written_bytes: {type: integer, format: int64}
                last_write_us: {type: integer, format: int64, description: The time until the last write was durable.}
                longest_write_us: {type: integer, format: int64, description: The longest such time.}
                sync_ms: {type: integer, format: int64, description: The shortest of the last three such times.}
                pending_ms: {type: integer, format: int64, description: The age of a pending write.}
    Membership:
      type: object
      properties:
        cluster_id: {type: [string, 'null'], description: "16 hexadecimal digits, or null before `init`."}
        node: {type: integer, format: int64, description: This node's ID.}
        leader: {type: [integer, 'null'], format: int64, description: The leader's ID.}
        term: {type: integer, format: int64, description: The Raft term.}
        members:
          type: array
          items:
            type: object
            properties:
              node: {type: integer, format: int64}
              address: {type: string, description: *address}
              role: {type: string, enum: [voter, standby, spare]}
              leader: {type: boolean}
    Security:
      type: object
      properties:
        authenticates: {type: boolean, description: The `ca` option is set.}
        rights: {type: boolean, description: The `rights` option is set.}
        plain: {type: boolean, description: The `plain` option is set.}
        plain_connections: {type: integer, format: int64, description: Client connections without TLS.}
        certificate_days: {type: integer, format: int64, description: The days until the server's certificate expires.}
        ca_days: {type: [integer, 'null'], format: int64, description: The days until the first CA in use expires.}
        expiring:
          type: object
          additionalProperties: {type: integer, format: int64}
          description: >-
            The seconds left for each kind of certificate that is about to expire: `cert`, `ca`, `peer`, `admin`, `client` or
            `client_connection`.
        expiring_clients:
          type: array
          description: The first ten client certificates that are about to expire, or have recently expired while in use.
          items:
            type: object
            properties:
              identity: &identity {type: [string, 'null'], description: Null unless the caller has `see` on `*`.}
              port: {type: string}
              left_s: *left-s
              presented: {type: boolean, description: The client has recently presented it in a handshake.}
        pending_reload: {type: array, items: {type: string}, description: The files with a change that needs an explicit reload.}
        reload_error: {type: [string, 'null'], description: Why the last reload of the TLS and ACL files failed.}
    Limit:
      type: object
      properties: {used: {type: integer, format: int64}, limit: {type: integer, format: int64, description: The limit on this node.}}
    Usage:
      type: object
      properties:
        identity: *identity
        used: {type: integer, format: int64}
        limit: {type: [integer, 'null'], format: int64, description: The identity's quota.}
    Activity:
      type: object
      properties:
        as_of: {$ref: '#/components/schemas/AsOf'}
        uptime_ms: {type: integer, format: int64}
        keys: {type: integer, format: int64, description: *keys}
        waiters: {type: integer, format: int64, description: *waiters}
        connections: *connections
        counters:
          type: object
          description: Counts for the whole cluster since this process started. Compute rates from two responses and `uptime_ms`.
          properties:
            acquires: {type: integer, format: int64}
            grants: {type: integer, format: int64}
            handovers: {type: integer, format: int64}
            releases: {type: integer, format: int64}
            expiries: {type: integer, format: int64}
            forced: {type: integer, format: int64}
            renewals: {type: integer, format: int64}
            late_renewals: {type: integer, format: int64}
            lost_locks: {type: integer, format: int64, description: The same as the metric `loquet_lost_locks_total`.}
        latency:
          type: object
          properties:
            bounds_us: {type: array, items: {type: integer, format: int64}, description: The upper bounds of the buckets.}
            wait:
              $ref: '#/components/schemas/Histogram'
              description: The time from acquire to grant for this node's clients, measured in whole milliseconds.
            commit:
              anyOf: [{$ref: '#/components/schemas/Histogram'}, {type: 'null'}]
              description: The time to commit an entry. It grows only on the leader, and is null on an in-memory server.
            journal:
              anyOf: [{$ref: '#/components/schemas/Histogram'}, {type: 'null'}]
              description: The time until a write is durable. Null on an in-memory server.
        hot:
          type: object
          description: The 10 most requested keys of the last 5 to 10 s, as far as the caller may see them.
          properties:
            window_ms: {type: integer, format: int64}
            exact: {type: boolean, description: "If false, the counts are sampled, and keys below about 1% of acquires are omitted."}
            keys: {type: array, items: {type: object, properties: {key: {type: string}, acquires: {type: integer, format: int64}}}}
        leaders:
          type: array
          description: The last 64 leader changes that this node has seen, oldest first.
          items:
            type: object
            properties:
              ago_ms: {type: integer, format: int64}
              term: {type: integer, format: int64}
              leader: {type: [integer, 'null'], format: int64, description: Null starts a period without a leader.}
    Histogram:
      type: object
      properties:
        counts:
          type: array
          items: {type: integer, format: int64}
          description: "The buckets, which are not cumulative. The last one is unbounded."
        sum_us: {type: integer, format: int64}
    AsOf:
      type: object
      description: The moment that a response reflects. Each page has its own.
      properties:
        index:
          type: integer
          format: int64
          description: >-
            The last applied log entry, or on an in-memory server the number of commands. All nodes show the same locks at the
            same index.
        time_ms: {type: integer, format: int64, description: "Cluster time, which is the basis of all ages and remaining times."}
        wall_ms: {type: integer, format: int64, description: This machine's Unix time.}
        steady_ms:
          type: integer
          format: int64
          description: >-
            For how long the node knows cluster time to have kept pace with real time, to within a second. Cluster time stands still
            while all nodes are down. An age or duration that reaches further back than this is therefore only a lower bound.
        node: {type: [integer, 'null'], format: int64, description: The responding node. Null on an in-memory server.}
        role: *role
        ready: {type: boolean, description: *ready}
        not_ready: *not-ready
    Listing:
      type: object
      properties:
        as_of: {$ref: '#/components/schemas/AsOf'}
        keys: {type: integer, format: int64, description: *keys}
        waiters: {type: integer, format: int64, description: *waiters}
        next: {type: [string, 'null'], description: &next "The cursor for `after`, or null at the end."}
        locks: {type: array, items: {$ref: '#/components/schemas/Row'}}
        unheld:
          type: array
          items: {$ref: '#/components/schemas/Row'}
          description: The keys of this page that have waiters but no holder because of a reservation.
        reserved: {type: integer, format: int64, description: The number of reservations under `prefix`.}
        idle_pools:
          type: object
          description: >-
            Only on the first page of a listing by `age`, without `waiting` or `holder`. The pools under `prefix` whose items are
            known, and none of them held.
          properties:
            total: {type: integer, format: int64}
            pools:
              type: array
              description: The first 10, in the bytewise order of their keys.
              items:
                type: object
                properties:
                  key: {type: string}
                  size: {type: integer, format: int64}
                  reserved: {type: integer, format: int64, description: "The number of items that are reserved, alone or with the key."}
    KeyState:
      type: object
      properties:
        key: {type: string}
        holders: {type: integer, format: int64}
        limit: {type: [integer, 'null'], format: int64, description: The maximum number of holders. Null without a holder.}
        waiters: {type: integer, format: int64}
    Row:
      allOf:
        - {$ref: '#/components/schemas/KeyState'}
        - type: object
          properties:
            holder: {anyOf: [{$ref: '#/components/schemas/Holder'}, {type: 'null'}], description: The key's oldest holder.}
    Lock:
      allOf:
        - {$ref: '#/components/schemas/KeyState'}
        - $ref: '#/components/schemas/Reservations'
        - type: object
          properties:
            as_of: {$ref: '#/components/schemas/AsOf'}
            holding: {type: array, items: {$ref: '#/components/schemas/Holder'}}
            queue: {type: array, items: {$ref: '#/components/schemas/Waiter'}}
            pool:
              type: [object, 'null']
              description: >-
                The largest pool among the key's holders, waiters and reserved items, or else the key's last pool if its items are
                known.
              properties:
                size: {type: integer, format: int64}
                items: {type: [array, 'null'], items: {type: string}}
                held: {type: integer, format: int64, description: The number of slots that are held.}
            run:
              anyOf: [{$ref: '#/components/schemas/Run'}, {type: 'null'}]
              description: The key's latest scheduled run, or null if the key has no record of one.
    Request:
      type: object
      properties:
        name: &name
          type: [string, 'null']
          description: The client's [identity](../../docs/operate/access.md), then a space and its self-reported name.
        remote_address: {type: string, description: &remote Only with mTLS. The client's address.}
        value: {type: string, description: Only if the request has a value that is UTF-8.}
        value_base64: {type: string, description: Only if it has a value that is not UTF-8.}
        node: &via {type: [integer, 'null'], format: int64, description: The node that received the request. Null on an in-memory server.}
        lease_ms:
          type: integer
          format: int64
          description: For a waiter, its first lease. A client that wants more than 255 s asks for 60 s, and extends that once granted.
        limit:
          type: integer
          format: int64
          description: >-
            The maximum number of holders: 1 for an exclusive lock, 65535 for a read lock, and otherwise the size of the semaphore
            or pool.
    Holder:
      allOf:
        - $ref: '#/components/schemas/Request'
        - type: object
          properties:
            token: &fencing {type: string, description: The fencing token.}
            held_ms: &held {type: integer, format: int64, description: The time since the grant.}
            left_ms:
              type: integer
              format: int64
              description: >-
                The rest of the lease. An in-memory server lists an expired lock with 0 until its next sweep, but grants it on
                request.
            renewed_ago_ms: {type: [integer, 'null'], format: int64, description: The time since the last renewal.}
            slots: &slots
              {type: [array, 'null'], items: {type: integer, format: int64}, description: "The slots, ascending. Null without a pool."}
            slot: {type: [integer, 'null'], format: int64, description: The lowest of them.}
            items:
              type: [array, 'null']
              items: {type: string}
              description: The names of those slots. Null if the server does not know them, or if the pool is only a size.
    Waiter:
      allOf:
        - $ref: '#/components/schemas/Request'
        - type: object
          properties:
            position: {type: integer, format: int64, description: "The position in the queue, from 1."}
            waited_ms: {type: [integer, 'null'], format: int64, description: The time in the queue.}
            wait_left_ms: {type: [integer, 'null'], format: int64, description: The rest of its maximum wait.}
            wants_slot: {type: boolean, description: It waits for slots of a pool.}
            count: {type: integer, format: int64, description: The number of slots that it waits for; 1 without a pool.}
    Pool:
      type: object
      properties:
        as_of: {$ref: '#/components/schemas/AsOf'}
        key: {type: string}
        size: {type: integer, format: int64, description: 0 if the key has no pool.}
        numbered: {type: boolean, description: The pool is only a size.}
        slots:
          type: array
          description: The slots in order.
          items:
            type: object
            properties:
              slot: {type: integer, format: int64}
              item: {type: [string, 'null']}
              holder:
                type: [object, 'null']
                properties: {token: *fencing, name: *name, remote_address: {type: string, description: *remote}, held_ms: *held}
              reservation:
                anyOf: [{$ref: '#/components/schemas/Reservation'}, {type: 'null'}]
                description: A reservation of the whole key is not repeated here.
    History:
      type: object
      properties:
        as_of: {$ref: '#/components/schemas/AsOf'}
        key: {type: string}
        enabled: {type: boolean, description: False if `history_bytes` is 0.}
        more: {type: boolean, description: "Older events were left out because of `limit`, or after 64 KiB of slots and items."}
        reach_ms: {type: integer, format: int64, description: How far back the node has all events.}
        loss_reach_ms: {type: integer, format: int64, description: How far back it has all losses.}
        gaps:
          type: array
          description: The last 8 gaps, newest first.
          items:
            type: object
            properties:
              index: {type: integer, format: int64}
              ago_ms: {type: integer, format: int64, description: In cluster time.}
              at_ms: {type: [integer, 'null'], format: int64, description: "Unix time, or null if the node does not know it."}
              reason:
                type: string
                enum: [start, snapshot]
                description: >-
                  At `start`, the process started. Earlier events come from its log.
                  At `snapshot`, the node skipped the entries up to `index`.
        events: {type: array, items: {$ref: '#/components/schemas/Event'}, description: The newest comes first.}
    Event:
      type: object
      description: |-
        A field is null where it does not apply. `event` is one of these:

        - `granted`, `handed_on`: the lock was granted at once, or after a wait.
        - `released`, `expired`, `forced`: the grant ended. If several holders of a shared lock expire together, some `expired`
          events may follow the next grant. A minimum hold also ends with `expired`.
        - `renewed`: the last renewal by a client other than the holder.
        - `late_renewal`: a token's first or last renewal that was refused because its grant had ended or never existed. It has a
          `token`, but no `name`, `node` or `lease_ms`.
        - `late_release`: the first release of an expired grant, unless a late renewal came before it. It shows that the holder
          lost the lock, and has the fields of `late_renewal`.
        - `cancelled`: a waiter gave up or disconnected.
        - `dropped`: a waiter's node was lost. With a claim, the waiter keeps its position for five minutes.
        - `suspended`: a waiter with a claim left the queue, and likewise keeps its position. Its connection ended, its node was
          stopping, or its client was silent.
        - `superseded`: the client's next attempt replaced its waiter, or a grant that it never received.
        - `abandoned`: the client gave up such a waiter or grant.
        - `reserved`, `unreserved`: an operator made, changed or lifted a reservation. `token` and `name` are null, and so is
          `slots` for the whole key.

        `dropped`, `suspended`, `superseded` and `abandoned` follow failed nodes and lost responses. None is a lost lock, because
        no client had started its work.
      properties:
        event: {type: string}
        index: {type: integer, format: int64, description: "The log entry, which is the same on all nodes."}
        time_ms: {type: integer, format: int64, description: "Cluster time, which is the same on all nodes."}
        ago_ms: {type: integer, format: int64, description: "In cluster time, so the real age can be greater."}
        at_ms:
          type: [integer, 'null']
          format: int64
          description: >-
            Unix time, by this machine's clock. Null if the node does not know it, which is usual for an event from before its start.
        token: {type: [string, 'null'], description: The fencing token. Null for a waiter.}
        name: *name
        remote_address: {type: string, description: *remote}
        node: *via
        lease_ms: {type: [integer, 'null'], format: int64}
        slots: *slots
        items: {type: [array, 'null'], items: {type: string}, description: The names that those slots had at the time.}
        by: {type: [string, 'null'], description: Who caused the event.}
        reason: {type: [string, 'null'], description: "Why the release was forced, or the reservation made."}
        held_ms: {type: [integer, 'null'], format: int64, description: "For an ended grant or `renewed`, the time since the grant."}
        renewed_before_ms: {type: [integer, 'null'], format: int64, description: "For an ended grant, the time since its last renewal."}
        overdue_ms:
          {type: [integer, 'null'], format: int64, description: "For an ended grant, the time since its lease ran out, if it had."}
        waited_ms:
          {type: [integer, 'null'], format: int64, description: "For `handed_on` and all events of waiters, the time in the queue."}
    Preview:
      type: object
      properties:
        as_of: {$ref: '#/components/schemas/AsOf'}
        table_id: {type: string}
        up_to: {type: string, description: The highest fencing token that is included.}
        next: {type: [string, 'null'], description: *next}
        grants: {type: integer, format: int64, description: The number of matching grants.}
        keys: {type: integer, format: int64, description: The number of their keys.}
        waiters: {type: integer, format: int64, description: The number of waiters for those keys.}
        locks: {type: array, items: {$ref: '#/components/schemas/Row'}, description: The first 10 keys.}
        holders:
          type: array
          description: The 10 largest of the first 2,048 identities.
          items: {type: object, properties: {identity: {type: [string, 'null']}, grants: {type: integer, format: int64}}}
    BulkRelease:
      type: object
      properties:
        result:
          type: string
          enum: [released, more, stopped]
          description: It is `released` at the end, `more` before it, and `stopped` if the node could not continue.
        message: {type: string, description: Why the node stopped.}
        released: {type: integer, format: int64}
        not_held: {type: integer, format: int64}
        unknown: {type: integer, format: int64, description: The releases that may still take effect. `next` covers them again.}
        next: {type: [string, 'null'], description: *next}
        reservations_left: {type: integer, format: int64, description: "The reservations under `prefix`, which remain."}
    Reservation:
      type: object
      properties:
        item:
          type: [string, 'null']
          description: What lifts the reservation. In a pool that is only a size, it is the slot in decimal. Null for a whole key.
        slot: {type: [integer, 'null'], format: int64, description: Null for a whole key.}
        by: {type: string}
        reason: {type: string}
        at_ms: &at {type: integer, format: int64, description: Unix time.}
        ago_ms: {type: integer, format: int64, description: "In real time, including any downtime of the cluster."}
    ExpectedReservation:
      type: object
      description: >-
        The reservation as you last saw it, or `{}` for none. If the node has another, it changes nothing. It cannot notice a change
        that is still being committed.
      required: []
      properties: {reason: {type: string}, by: {type: string}, at_ms: *at}
    Reservations:
      type: object
      properties:
        reserved: {type: integer, format: int64, description: The number of the key's reservations.}
        reservations:
          type: array
          items: {$ref: '#/components/schemas/Reservation'}
          description: "The first 250: that of the whole key, and then those of items by slot."
    ReservationChange:
      allOf:
        - $ref: '#/components/schemas/Reservations'
        - type: object
          properties:
            result: {type: string, enum: [reserved, unreserved]}
            changed: {type: boolean, description: False if that was so already.}
            standalone: {type: boolean, description: "The server runs in memory, so it loses its reservations at a restart."}
            holders:
              {type: integer, format: int64, description: Only after reserving. The number of clients that still hold that key or item.}
            holding: {type: array, items: {$ref: '#/components/schemas/Holder'}, description: Only after reserving. The first 50 of them.}
    Run:
      type: object
      description: A run of a scheduled job. `state`, the client, `started_ms`, `exit` and `duration_ms` describe its latest attempt.
      properties:
        state:
          type: string
          enum: [running, succeeded, failed, lost, started]
          description: >-
            `lost` means that the attempt has reported no exit code, and no longer holds the lock. If its host was only cut off, it
            may still report one. `started` replaces `running` and `lost` if the client's self-reported name ends with ` (ShedLock)`.
            ShedLock reports no result, so this state is no sign of a failure.
        name: *name
        remote_address: {type: string, description: *remote}
        launched_ms: {type: integer, format: int64, description: "When the run was due, in Unix time. Without due times, when its first call began."}
        attempts: {type: integer, format: int64, description: More than 1 after a takeover.}
        success_ms: {type: [integer, 'null'], format: int64, description: "`launched_ms` of the last run that succeeded, or null if none has."}
        exit: {type: integer, format: int64, description: Only if the run has succeeded or failed. The command's exit code.}
        duration_ms: {type: integer, format: int64, description: Only with `exit`. The cluster time from the attempt's start to its report.}
        started_ms: {type: [integer, 'null'], format: int64, description: "When the attempt began, in Unix time, or null if that was below feature level 8."}
        next_ms: {type: [integer, 'null'], format: int64, description: "When the following run is due, in Unix time, or null if the job is not watched."}
        overdue:
          type: boolean
          description: The following run has not begun in time, or this one hangs. A job in any `state` can be overdue.
        unwatched:
          anyOf: [{type: string, enum: [level, never, shedlock, no_schedule]}, {type: 'null'}]
          description: >-
            Why the job cannot become overdue, or null if it can. `level`: the cluster is below feature level 8. `never`: the job has
            asked for that. `shedlock`: ShedLock knows no schedule. `no_schedule`: the latest run began before the level was raised,
            before a restore, or on an older client.
        last_problem:
          anyOf: [{$ref: '#/components/schemas/PastRun'}, {type: 'null'}]
          description: The newest row of the past that is no success, or null if there is none.
        past:
          type: array
          items: {$ref: '#/components/schemas/PastRun'}
          description: "Only for one key, or with `past=1`. Up to 32 rows before the latest attempt, the newest first."
    PastRun:
      type: object
      description: >-
        An earlier attempt of a job, a gap in which no run began, or several neighbors that ended alike. All fields but `count` and
        `first_ms` then describe the last of them.
      properties:
        state: {type: string, enum: [succeeded, failed, lost, missed], description: "`missed` stands for all due times until the following row."}
        count: {type: integer, format: int64, description: The number of attempts or gaps.}
        first_ms: {type: integer, format: int64, description: "When the first of them was due, in Unix time."}
        launched_ms: {type: integer, format: int64, description: "When the last of them was due, in Unix time."}
        started_ms: {type: integer, format: int64, description: "Only if it is known. When the attempt began, in Unix time."}
        name: {type: string, description: "Only if it is known. The client's name, cut to 80 bytes."}
        exit: {type: integer, format: int64, description: Only if the run has succeeded or failed. The command's exit code.}
        duration_ms: {type: integer, format: int64, description: Only with `exit`. The cluster time from the attempt's start to its report.}
    Runs:
      type: object
      properties:
        as_of: {$ref: '#/components/schemas/AsOf'}
        total: {type: integer, format: int64, description: The number of runs on all pages.}
        attention: {type: integer, format: int64, description: "Only with `sort=attention`. How many of them have failed, or are lost or overdue."}
        recovered:
          type: integer
          format: int64
          description: >-
            Only with `sort=attention`. How many others have a `last_problem` that was due in the last 7 days, or that fewer than 7
            successes have followed.
        unwatched: {type: integer, format: int64, description: Only with `sort=attention`. How many of all runs have no `next_ms`.}
        next: {type: [string, 'null'], description: *next}
        runs: {type: array, items: {$ref: '#/components/schemas/ListedRun'}}
    ListedRun:
      allOf:
        - {$ref: '#/components/schemas/Run'}
        - {type: object, properties: {key: {type: string}}}
    Revocation:
      type: object
      properties:
        subject: {type: string}
        by: {type: string}
        reason: {type: string}
        at_ms: *at
        covers_peers: {type: boolean, description: The revocation also applies on the peer port.}
    Result: {type: object, properties: {result: {type: string, enum: [done, started]}}}
    Error:
      type: object
      properties:
        error: {type: string, description: A stable code.}
        message: {type: string, description: For people. Do not parse it.}
        leader: {type: [integer, 'null'], format: int64, description: "Only if a change has not started. The leader's ID, if it is known."}
        node: {type: integer, format: int64, description: Only with `not_leader`. The responding node.}
        done: {type: boolean, description: Only with `not_leader`. This node has applied the removal or replacement already.}
        reservation:
          anyOf: [{$ref: '#/components/schemas/Reservation'}, {type: 'null'}]
          description: Only with `changed`. The current reservation, or null.
