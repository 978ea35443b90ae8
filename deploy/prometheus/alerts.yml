# Alerts for Loquet. `critical`: act now. `warning`: act today. `info`: tidy up.
groups:
  - name: loquet-service
    rules:
      - alert: LoquetUnavailable
        # The next two alerts cover the cases that are excluded here.
        expr: >-
          count by (cluster) (up{job="loquet"}) unless count by (cluster) (loquet_ready == 1)
          unless min by (cluster) (loquet_role{role="waiting"}) == 1
          unless count by (cluster) (loquet_quarantine_seconds > 0 and loquet_has_leader == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'No node of {{ $labels.cluster }} is ready'
          description: >-
            No lock is granted or renewed, unless it is only Prometheus that is cut off. `loquet status` tells which
            nodes answer and why they are not ready. Start those that are down, or repair the network between them: with
            more than half of the voters the cluster goes on by itself. Don't restart nodes that run. If the majority is
            lost for good, see "Disaster recovery" in docs/disaster-recovery.md.

      - alert: LoquetNoCluster
        expr: min by (cluster) (loquet_role{role="waiting"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Every node of {{ $labels.cluster }} that answers has an empty data directory'
          description: >-
            No lock is granted. For a new installation, run `loquet cluster init`. If the cluster existed before, do
            not: clients may still hold its locks. Check that the disks are mounted and start the nodes that are down.
            If the disks are lost, see "Disaster recovery" in docs/disaster-recovery.md.

      - alert: LoquetQuarantine
        expr: max by (cluster) (loquet_quarantine_seconds > 0 and loquet_has_leader == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.cluster }} is in quarantine for another {{ $value | humanizeDuration }}'
          description: >-
            No lock is granted or renewed until the leases of the earlier cluster must have ended. The quarantine ends
            by itself, and restarts do not shorten it. Before you end it early with `loquet cluster end-quarantine`,
            read "Quarantine" in docs/disaster-recovery.md.

      - alert: LoquetOtherInstance
        expr: max by (cluster) (loquet_other_instance) == 1
        labels: {severity: critical}
        annotations:
          summary: 'Another cluster answers at the address of a former member of {{ $labels.cluster }}'
          description: >-
            A node of the old cluster runs again, or the backup was restored on several machines. The restored cluster
            stays in quarantine meanwhile, but the other one may grant locks. `loquet status` names the address: stop
            that node. See "If the old cluster comes back" in docs/disaster-recovery.md.

      - alert: LoquetInstancesDiffer
        expr: count by (cluster) (count by (cluster, instance_id) (loquet_instance_info)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The nodes of {{ $labels.cluster }} report {{ $value }} different instance ids'
          description: >-
            They are separate clusters, which can grant the same lock to different clients. `loquet status` shows which
            node belongs to which: stop all but those of one instance. If they are meant to be separate, give their
            targets different values of the label `cluster`.

      - alert: LoquetNotScraped
        expr: absent(up{job="loquet"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Prometheus has no target in the job loquet'
          description: >-
            No other alert about Loquet can fire. Check the name of the job in the scrape configuration, and the service
            discovery.

      - alert: LoquetNodeDown
        expr: up{job="loquet"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: >-
            A cluster of three survives no further failure. Read the end of the node's log and start it again. If its
            disk is lost, or it ended with exit status 3, see "Replace a dead node" in docs/operations.md. If it runs,
            read the target's error in Prometheus: 403 means that it is scraped by a host name that it does not know.

      - alert: LoquetNodeNotReady
        expr: loquet_ready == 0 and on (cluster) loquet_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not ready, while other nodes are'
          description: >-
            Its clients are sent to other nodes. Its `/readyz` gives the reason: usually it is cut off from the leader,
            still catches up, has a full disk, or has lost its disk and must be replaced. A restart cures none of these,
            and neither does `loquet cluster init`.

      - alert: LoquetNodeRestarting
        expr: changes(process_start_time_seconds{job="loquet"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} started more than 3 times in 30 minutes'
          description: >-
            Each start costs its clients their places in the queues, and a single server all locks. Read its log before
            the last start, and the kernel's for a lack of memory. A supervisor must ask `/livez`, not `/readyz`.

  - name: loquet-cluster
    rules:
      - alert: LoquetLinkDown
        expr: count by (cluster, peer) (loquet_peer_up == 0 unless on (cluster, instance) loquet_role{role="waiting"} == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Not all nodes of {{ $labels.cluster }} reach node {{ $labels.peer }}'
          description: >-
            If that node is down, begin there. If it runs, the page of each node shows which link is missing and why.
            Check the firewall of the peer port, and that the member's address leads to it. Remove a member that is gone
            for good.

      - alert: LoquetLeaderUnstable
        expr: max by (cluster) (increase(loquet_leader_changes_total[15m])) > 7
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} changed its leader more than 7 times in 15 minutes'
          description: >-
            That is more than a rolling restart needs, and clients wait during each election. Compare the times on the
            page with slow disk writes, lost packets and paused virtual machines. If the nodes are far apart, set
            `election_ms` to five round trips on all of them.

      - alert: LoquetPeerBehind
        expr: max by (cluster, peer) (loquet_peer_lag_entries and loquet_peer_up == 1) > 5000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.peer }} of {{ $labels.cluster }} does not keep up with the log'
          description: >-
            If another voter fails, decisions wait until this one has caught up. A lag that shrinks needs only time.
            Otherwise look at its disk writes, its processor, and the bandwidth from the leader.

      - alert: LoquetFewVoters
        expr: max by (cluster) (loquet_members{role="voter"} unless on (cluster, instance) loquet_role{role="waiting"} == 1) < 3
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} has fewer than three voters'
          description: >-
            The loss of any voter stops the cluster. Usually a replacement or a recovery was not finished: `loquet
            status` shows the members, `loquet member add` and `loquet member promote` complete them.

      - alert: LoquetUpgradeUnfinished
        expr: >-
          max by (cluster) (loquet_level_highest)
          > max by (cluster) (loquet_level unless on (cluster, instance) loquet_role{role="waiting"} == 1)
        for: 7d
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.cluster }} has worked below its highest level for a week'
          description: >-
            What the new release adds is still refused. Upgrade the members that `loquet status` names, then run `loquet
            cluster raise`. After that there is no way back to the earlier release.

  - name: loquet-machine
    rules:
      - alert: LoquetDiskFull
        expr: loquet_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no room for its log'
          description: >-
            The node takes no part in the cluster, and the others write just as much. Make room on the file system, and
            it goes on by itself. Never delete files in the data directory.

      - alert: LoquetDiskLow
        expr: loquet_disk_free_bytes < 2^30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has less than 1 GiB free'
          description: >-
            The data directory grows to about twice `snapshot_bytes`, two snapshots and two segments. Find what else
            fills the file system, or enlarge it.

      - alert: LoquetDiskSlow
        expr: histogram_quantile(0.99, rate(loquet_journal_write_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'More than 1 % of the disk writes of {{ $labels.instance }} take over 100 ms'
          description: >-
            Every grant waits for the disks of a majority. Look for other writers on that device and for a quota of
            operations that is used up, or give the data directory a disk of its own. If the node leads, `loquet member
            transfer` lets another one lead.

      - alert: LoquetCommitsSlow
        expr: max by (cluster) (histogram_quantile(0.99, rate(loquet_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'More than 1 % of the decisions of {{ $labels.cluster }} take over 500 ms'
          description: >-
            Clients with short leases may fail to renew them. If disk writes are slow too, begin there. Otherwise
            measure the round trips between the nodes: a near voter may be down, so that a far one is needed.

      - alert: LoquetProcessorBusy
        expr: rate(process_cpu_seconds_total{job="loquet"}[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses a whole processor'
          description: >-
            One thread serves all clients, so more cores won't help. `loquet top` shows the hottest keys: clients that
            poll for them should wait in the queue instead. Otherwise spread the clients over the nodes, or the keys
            over several clusters.

  - name: loquet-limits
    rules:
      - alert: LoquetManyLocks
        expr: loquet_locks / loquet_locks_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80 % of its max_keys'
          description: >-
            At the limit, acquires of further keys are answered "busy". `loquet locks` lists the oldest first: look for
            a client that takes locks and never releases them. If all are needed, raise `max_keys` on every node.

      - alert: LoquetManyWaiters
        expr: loquet_waiters / loquet_waiters_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80 % of its max_waiters'
          description: >-
            At the limit, nobody can join a queue. The page and `loquet locks --sort waiters` show who blocks the
            longest ones. Stop a holder that hangs, and end its grant with `loquet force-release`. If the queues move,
            raise `max_waiters` on every node.

      - alert: LoquetLargeState
        expr: loquet_state_bytes / loquet_state_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80 % of its max_state_bytes'
          description: >-
            At the limit, acquires are answered "busy". Look with `loquet locks` for forgotten locks and long keys. If
            the machines have the memory, raise `max_state_bytes` on every node.

      - alert: LoquetManyConnections
        expr: loquet_connections / loquet_connections_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80 % of its connections'
          description: >-
            At the limit, new clients are not served. `ss -tn` on that machine shows where the connections come from;
            one is enough for all locks of a process. Otherwise raise `max_connections`, and the limit of open files
            with it.

  - name: loquet-clients
    rules:
      - alert: LoquetRefusingAcquires
        expr: >-
          rate(loquet_busy_total[2m]) > 0 unless loquet_quarantine_seconds > 0
          unless on (cluster, instance) loquet_role{role="waiting"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps answering "busy"'
          description: >-
            It lacks room or a leader. The dashboard shows whether it is ready and how much of each limit is used. If
            neither explains it, look for a single client with very many requests open, or a single key with a very long
            queue.

      - alert: LoquetUnknownOutcomes
        expr: rate(loquet_unknown_outcomes_total[2m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Clients of {{ $labels.instance }} keep losing their connection instead of an answer'
          description: >-
            They can't tell whether their requests took effect. A few are normal when a leader fails. With the reason
            `overdue`, look at the time of commits and at this node's link to the leader. With `lost`, see whether it
            falls behind, and whether leases are shorter than four round trips.

      - alert: LoquetLocksLost
        expr: max by (cluster) (rate(loquet_late_renewals_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Clients of {{ $labels.cluster }} keep renewing locks that they have lost'
          description: >-
            They may have worked while somebody else held the key. The log names the locks that expired, and `loquet why
            KEY` tells what happened to one. Look for pauses of those clients, give them longer leases, and make sure
            that what they write to checks fencing tokens.

      - alert: LoquetBadFrames
        expr: rate(loquet_bad_frames_total[5m]) > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} keeps getting requests that it cannot read'
          description: >-
            The log gives the sender's address. Often it is a health check that speaks HTTP to the client port: point it
            at `/readyz` on the admin port.

  - name: loquet-security
    rules:
      - alert: LoquetCertificateEnds
        expr: loquet_certificate_end_time_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The {{ $labels.which }} of {{ $labels.instance }} expires within 14 days'
          description: >-
            From then on nobody can connect. See "Replace certificates and rights" in docs/security.md, and renew the
            certificates of clients with it.

      - alert: LoquetReloadFailed
        expr: loquet_reload_failed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} could not read its new certificates or rights'
          description: >-
            It goes on with the old ones, and would not start again. `loquet status` names the file and the cause.

      - alert: LoquetPlainAllowed
        expr: loquet_plain_allowed == 1
        for: 30m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} has a certificate, and still lets everybody in without one'
          description: >-
            Finish "Switch it on in a running cluster" in docs/security.md.

      - alert: LoquetConnectionsRefused
        expr: rate(loquet_refused_connections_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps refusing connections to its {{ $labels.port }} port'
          description: >-
            The log gives address and reason: see "Messages" in docs/security.md.

      - alert: LoquetRightsLacking
        expr: rate(loquet_denied_requests_total[5m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: 'Clients of {{ $labels.instance }} keep lacking the right {{ $labels.right }}'
          description: >-
            The log gives name and key. If other nodes do not say so, compare their files of rights.
