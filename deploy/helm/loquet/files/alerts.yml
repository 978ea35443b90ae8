# Generated from deploy/prometheus/alerts.yml by deploy/kubernetes/generate.py.
# Alert rules for Loquet. Severity `critical`: act now. `warning`: act today. `info`: not urgent.
groups:
  - name: loquet-service
    rules:
      - alert: LoquetUnavailable
        # Excludes clusters that are waiting for init or are in quarantine, which the next two alerts cover.
        expr: >-
          count by (cluster) (up{job="loquet"}) unless count by (cluster) (loquet_ready == 1)
          unless min by (cluster) (loquet_role{role="waiting"}) == 1
          unless count by (cluster) (loquet_quarantine_seconds > 0 and loquet_has_leader == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'No node of {{ $labels.cluster }} is ready'
          description: >-
            No locks can be granted or renewed, unless only Prometheus has lost connectivity. `loquet status` shows
            which nodes respond and why they are not ready. Start the nodes that are down, or repair the network between
            them. The cluster recovers by itself once it has a quorum. Do not restart running nodes. If quorum is lost
            permanently, see "Disaster recovery" in docs/operate/disaster-recovery.md.

      - alert: LoquetNoCluster
        expr: min by (cluster) (loquet_role{role="waiting"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Every reachable node of {{ $labels.cluster }} has an empty data directory'
          description: >-
            No locks can be granted. For a new installation, run `loquet cluster init`. If the cluster existed before,
            do not run it, because clients may still hold its locks. Check that the disks are mounted and start the
            nodes that are down. If the disks are lost, see "Disaster recovery" in docs/operate/disaster-recovery.md.

      - alert: LoquetQuarantine
        expr: max by (cluster) (loquet_quarantine_seconds > 0 and loquet_has_leader == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.cluster }} is in quarantine for another {{ $value | humanizeDuration }}'
          description: >-
            No locks are granted or renewed until all leases of the previous cluster must have expired. The quarantine
            ends by itself, and restarts do not shorten it. Before ending it early with `loquet cluster end-quarantine`,
            read "Quarantine" in docs/operate/disaster-recovery.md.

      - alert: LoquetOtherInstance
        expr: max by (cluster) (loquet_other_instance) == 1
        labels: {severity: critical}
        annotations:
          summary: 'Another cluster is responding at the address of a former member of {{ $labels.cluster }}'
          description: >-
            A node of the old cluster is running again, or the backup was restored on several machines. The restored
            cluster stays in quarantine meanwhile, but the other cluster may grant locks. Stop the node at the address
            that `loquet status` shows. See "If the old cluster comes back" in
            docs/operate/disaster-recovery.md.

      - alert: LoquetInstancesDiffer
        expr: count by (cluster) (count by (cluster, instance_id) (loquet_instance_info)) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The nodes of {{ $labels.cluster }} report {{ $value }} different instance IDs'
          description: >-
            The nodes form separate clusters, which can grant the same lock to different clients (split brain). `loquet
            status` shows each node's instance. Keep the nodes of one instance and stop the rest. If the clusters are
            meant to be separate, give their targets different `cluster` labels.

      - alert: LoquetStateReplaced
        # Instances that serve at the same time are left to the previous alert.
        expr: >-
          count by (cluster) (count by (cluster, instance_id) (last_over_time(loquet_instance_info[1h]))) > 1
          and count by (cluster) (count by (cluster, instance_id) (loquet_instance_info)) == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.cluster }} has started with other data in the last hour'
          description: >-
            If you have restored or recovered it, silence this alert for an hour. Otherwise its data directory was empty
            or missing, so it has forgotten its locks, runs, reservations and revocations, and grants locks that are still
            held. Stop it, check that its volume is mounted, and see "Your only server" in docs/operate/disaster-recovery.md.

      - alert: LoquetNotScraped
        # Kubernetes removes the target of a pod that has no address, so such a cluster has no series at all.
        expr: >-
          group by (cluster) (
          last_over_time(up{job="loquet"}[1d]) unless on (cluster) up{job="loquet"} or on () absent(up{job="loquet"}))
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus has no targets of {{ or $labels.cluster "Loquet" }}'
          description: >-
            No other alert can fire for this cluster. In Kubernetes, all of its pods may be gone or Pending, so that no
            locks can be granted. Otherwise, check service discovery and the job name `loquet`. If you have removed or
            renamed the cluster, silence this alert for a day.

      - alert: LoquetNodeDown
        expr: up{job="loquet"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not responding'
          description: >-
            A three-node cluster cannot tolerate another failure. Fix the cause at the end of the node's log, such as a
            file system that turned read-only, and start the node again. Only if its disk has failed, or its data is lost,
            corrupt or an old copy, see "Replace a dead node" in docs/operate/nodes.md. If it is running, check the
            target's error in Prometheus: 403 means that the node does not recognize the host name used to scrape it.

      - alert: LoquetNodeNotReady
        expr: loquet_ready == 0 and on (cluster) loquet_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is not ready, while other nodes are'
          description: >-
            Its clients are sent to other nodes. Its `/readyz` gives the reason. Usually the node is partitioned from
            the leader, is still catching up, has a full disk, or has lost its disk and must be replaced. Neither a
            restart nor `loquet cluster init` fixes any of these.

      - alert: LoquetNodeFlapping
        # A rolling restart changes a node's readiness twice.
        expr: changes(loquet_ready[15m]) > 6 and changes(loquet_ready[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps changing between ready and not ready'
          description: >-
            Its clients keep moving to other nodes, and it cannot be relied on for a quorum. Its `/readyz` gives the reason
            while it is not ready. Check its links to the other nodes for packet loss, its disk for stalls, and its CPU.

      - alert: LoquetNodeRestarting
        expr: changes(process_start_time_seconds{job="loquet"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} started more than 3 times in 30 minutes'
          description: >-
            On each restart, the node's clients lose their queue positions.
            Check the node's log before the last start, and the kernel log for OOM kills. Liveness probes must use
            `/livez`, not `/readyz`.

  - name: loquet-cluster
    rules:
      - alert: LoquetLinkDown
        expr: count by (cluster, peer) (loquet_peer_up == 0 unless on (cluster, instance) loquet_role{role="waiting"} == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Some nodes of {{ $labels.cluster }} cannot reach node {{ $labels.peer }}'
          description: >-
            If that node is down, fix that first. If it is running, each node's web UI shows which link is down and why.
            Check the firewall rules for the peer port, and that the member's address is correct. Remove a member that
            is permanently gone.

      - alert: LoquetLeaderUnstable
        expr: max by (cluster) (increase(loquet_leader_changes_total[15m])) > 7
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} changed its leader more than 7 times in 15 minutes'
          description: >-
            That is more than a rolling restart causes, and clients wait during each election. Correlate the times in
            the web UI with slow disk writes, a lack of CPU, packet loss and paused virtual machines. A leader that
            steps aside logs why, under `hands over the leadership`. If all disks stall now and then, set `election_ms` above
            half of the longest stall on all nodes. If they are far apart, set it to five times the round-trip time.

      - alert: LoquetPeerBehind
        expr: max by (cluster, peer) ((loquet_peer_lag_entries > 5000 or loquet_peer_healthy == 0) and loquet_peer_up == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.peer }} of {{ $labels.cluster }} is lagging behind the leader'
          description: >-
            If another voter fails, commits stall until this node has caught up. If the lag is shrinking, wait.
            Otherwise check the node's disk latency, its CPU, and the bandwidth from the leader.

      - alert: LoquetFewVoters
        expr: >-
          max by (cluster) (loquet_members{role="voter"} unless on (cluster, instance) loquet_role{role="waiting"} == 1
          unless on (cluster, instance) loquet_alone == 1) < 3
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} has fewer than three voters'
          description: >-
            Losing any voter makes the cluster unavailable. Usually a node replacement or a recovery was left
            unfinished. List the members with `loquet status`, start the missing nodes empty, and run `loquet cluster join`.
            A node that is meant to run alone should have no `node_id`, or only itself in `initial_cluster`.

      - alert: LoquetUpgradeUnfinished
        expr: >-
          max by (cluster) (loquet_level_highest)
          > max by (cluster) (loquet_level unless on (cluster, instance) loquet_role{role="waiting"} == 1)
        for: 7d
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.cluster }} has been below its highest supported feature level for a week'
          description: >-
            The features of the new release are still disabled. Upgrade the members that `loquet status` lists, then run
            `loquet cluster raise`. After that, you cannot downgrade to the previous release.

      - alert: LoquetSettingsDiffer
        expr: max by (cluster, setting) (loquet_setting_differs) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.setting }} differs between the nodes of {{ $labels.cluster }}'
          description: >-
            Limits or access depend on which node leads or which one a client reaches. `loquet status` names the node that
            differs. Usually it was down during a change, or was added later. See "Warnings" in
            docs/operate/troubleshooting.md.

      - alert: LoquetBackupFailed
        # The second part notices one failing job among several that succeed.
        expr: >-
          max by (cluster) (loquet_backup_failed) == 1
          or sum by (cluster) (increase(loquet_backup_failures_total[4h])) > 2.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Backups of {{ $labels.cluster }} are failing'
          description: >-
            The nodes log "a backup failed" with the address of the machine. There, `journalctl -u loquet-backup` or the
            output of `loquet snapshot save` gives the cause, usually a full disk. See "Monitor backups" in docs/operate/backup.md.

      - alert: LoquetNoBackup
        # The nodes forget the time if they are all down at once, but Prometheus remembers it.
        expr: >-
          time() - max by (cluster) (max_over_time(loquet_backup_time_seconds[26h])) > 26 * 3600
          and on (cluster) loquet_backup_time_seconds
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} has no backup from the last 26 hours'
          description: >-
            After a loss of all disks, all locks and revocations would be gone. Check that the backup job runs, reaches the
            nodes and has a valid certificate. See "Schedule backups" in docs/operate/backup.md.

  - name: loquet-machine
    rules:
      - alert: LoquetDiskFull
        expr: loquet_disk_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no disk space left for its log'
          description: >-
            The node has stopped participating in the cluster, and the other nodes write the same amount of data. Free
            up space on the file system, and the node resumes by itself. Never delete files in the data directory.

      - alert: LoquetDiskHung
        expr: loquet_disk_hung == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} does not complete writes'
          description: >-
            The node does not count toward the quorum, so stop no other node. Check the volume and the kernel log. The
            node resumes by itself when the write completes. Otherwise replace it.

      - alert: LoquetDiskLow
        expr: loquet_disk_free_bytes < 2^30
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has less than 1 GiB of free disk space'
          description: >-
            With the default settings, the data directory normally stays below 400 MiB plus two snapshots. Find out
            what else is filling the file system, or enlarge it.

      - alert: LoquetDiskSlow
        expr: histogram_quantile(0.99, rate(loquet_journal_write_seconds_bucket[5m])) > 0.1 or loquet_disk_slow == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'More than 1% of disk writes on {{ $labels.instance }} take over 100 ms'
          description: >-
            Every grant waits for disk writes on a quorum of nodes. Their time includes any wait for a CPU, so check
            whether the node is throttled, paused or on a busy machine. Otherwise check for other writers on the device
            and for an exhausted IOPS quota, or move the data directory to a dedicated disk. If the node is the leader and
            other nodes have faster disks, move leadership with `loquet member transfer`.

      - alert: LoquetCommitsSlow
        expr: max by (cluster) (histogram_quantile(0.99, rate(loquet_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'More than 1% of commits in {{ $labels.cluster }} take over 500 ms'
          description: >-
            Clients with short leases may fail to renew them. Check the nodes for slow disk writes and for a lack of
            CPU. Otherwise measure the round-trip times between them: a nearby voter may be down, so that the quorum
            depends on a distant one.

      - alert: LoquetClockDiffers
        expr: loquet_clock_skew_seconds > 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} differs from those of other nodes by {{ $value | humanizeDuration }}'
          description: >-
            While all nodes are up, they outvote one wrong clock. Otherwise scheduled jobs can be refused. A wrong clock
            can also make the node reject valid certificates. `loquet status` says which clock is behind or ahead. Compare
            them with the true time, and repair the time synchronization, such as NTP. The node needs no restart.

      - alert: LoquetProcessorBusy
        expr: rate(process_cpu_seconds_total{job="loquet"}[5m]) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is saturating a CPU core'
          description: >-
            One thread serves all clients, so more cores will not help. `loquet top` shows the hottest keys. Clients
            that poll for those keys should wait in the queue instead. Otherwise spread the clients over the nodes, or
            the keys over several clusters.

  - name: loquet-limits
    rules:
      - alert: LoquetManyLocks
        expr: loquet_locks / loquet_locks_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80% of its max_keys'
          description: >-
            At the limit, acquires of new keys fail with "busy". `loquet status` names the largest users. If one leaks
            locks, stop it and run `loquet force-release --holder`. Otherwise raise `max_keys` on every node.

      - alert: LoquetManyWaiters
        expr: loquet_waiters / loquet_waiters_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80% of its max_waiters'
          description: >-
            At the limit, no client can join a queue. The web UI and `loquet locks --sort waiters` show the holders with
            the longest queues. If a holder is hung, stop it and release its lock with `loquet force-release`. If the
            queues are moving, raise `max_waiters` on every node.

      - alert: LoquetLargeState
        expr: loquet_state_bytes / loquet_state_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80% of its max_state_bytes'
          description: >-
            At the limit, acquires fail with "busy". Use `loquet locks` to look for leaked locks and long keys. If the
            machines have enough memory, raise `max_state_bytes` on every node.

      - alert: LoquetManyConnections
        expr: loquet_connections / loquet_connections_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80% of its connection limit'
          description: >-
            At the limit, new clients are not served, and waits can fail. `loquet status` shows which clients have the most
            connections; a process needs one for all its locks, and a second if it waits. Otherwise raise `max_connections` and
            the open file limit.

      - alert: LoquetLockQuotaNearlyFull
        expr: max by (cluster) (loquet_lock_quota_used_ratio) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'An identity uses more than 80% of its lock_quota in {{ $labels.cluster }}'
          description: >-
            At the quota, its acquires fail with "busy". `loquet status` names the identity, and `loquet locks --holder`
            lists its locks. If it leaks them, stop it and run `loquet force-release --holder`. Otherwise raise its
            `lock_quota` on every node. See "Set quotas" in docs/operate/sizing.md.

      - alert: LoquetConnectionQuotaNearlyFull
        expr: loquet_connection_quota_used_ratio > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'An identity uses more than 80% of its connection_quota on {{ $labels.instance }}'
          description: >-
            At the quota, its new connections are closed, so its clients may be unable to renew their locks. `loquet status`
            names the identity. If it leaks connections, fix it: a process needs only one client for all its locks.
            Otherwise raise its `connection_quota` on every node. See "Set quotas" in docs/operate/sizing.md.

      - alert: LoquetManyReservations
        expr: loquet_reservations / loquet_reservations_limit > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80% of its limit on reservations'
          description: >-
            At the limit, which is fixed, nobody can freeze a key or take an item out of use. `loquet locks` lists the
            reservations. Lift obsolete ones with `loquet unreserve`.

      - alert: LoquetManyPoolLists
        expr: >-
          loquet_pool_lists / loquet_pool_lists_limit > 0.8 or loquet_pool_list_bytes / loquet_pool_list_limit_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than 80% of its store for the lists of pools'
          description: >-
            At the limit, which is fixed, further pools still work, but show no item names and cannot change while in use.
            Use `loquet locks` to look for leaked locks. Otherwise shorten the items, or give pools as sizes.

      - alert: LoquetManyRunRecords
        expr: max by (cluster) (loquet_run_records / loquet_run_records_limit) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.cluster }} uses more than 80% of its limit on the records of runs'
          description: >-
            At the limit, which is fixed, `loquet run --once-per` refuses to start a job with a new key, unless it can replace
            a record that is over 40 days old. `loquet runs` lists the records. Usually a job has a date or an ID in its key.
            Give it one fixed key, and delete obsolete records with `loquet forget`. See "Too many records" in docs/jobs/scheduled.md.

  - name: loquet-clients
    rules:
      - alert: LoquetRefusingAcquires
        expr: >-
          rate(loquet_busy_total[2m]) > 0 unless loquet_quarantine_seconds > 0
          unless on (cluster, instance) loquet_role{role="waiting"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps rejecting acquires with "busy"'
          description: >-
            The node has reached a limit or has no leader. The dashboard shows whether it is ready and how much of each
            limit is used, and the log names an identity that is at its `lock_quota`. If neither explains it, look for one
            client with many outstanding requests, or one key with a very long queue.

      - alert: LoquetRefusingConnections
        expr: rate(loquet_quota_refusals_total{quota="connections"}[2m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps closing connections that exceed a quota'
          description: >-
            The node's log names the identity. Its clients may be unable to renew their locks. Fix the client if it leaks
            connections, or raise its `connection_quota`. See "Set quotas" in docs/operate/sizing.md.

      - alert: LoquetUnknownOutcomes
        expr: rate(loquet_unknown_outcomes_total[2m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps closing client connections instead of responding'
          description: >-
            The clients cannot tell whether their requests took effect. A few cases are normal when a leader fails. If
            the reason is `overdue`, check the commit latency and this node's link to the leader. If it is `lost`, check
            whether the node is lagging and whether leases are too short for its link: see docs/start/how-locks-work.md.

      - alert: LoquetLocksLost
        # Late renewals also follow forced releases and restarts.
        expr: >-
          max by (cluster) (rate(loquet_late_renewals_total[5m])) > 0
          or max by (cluster) (rate(loquet_lost_locks_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Clients of {{ $labels.cluster }} keep renewing or releasing locks that they have lost'
          description: >-
            The clients may have kept working while another client held the lock. The log names the keys and clients
            under `a lock was lost`, and `loquet why KEY` explains a loss. Without such lines, look for forced releases,
            restarts and `a lock expired`. Check those clients for pauses, give them longer leases, and make sure that
            the storage they write to checks fencing tokens.

      - alert: LoquetLocksLostHourly
        # Unlike increase(), a difference leaves no gap between the hours. The median ignores a node that catches up.
        # The second branch notices losses that fall on both sides of the full hour.
        expr: >-
          count_over_time(
          (quantile by (cluster) (0.5, loquet_lost_locks_total - loquet_lost_locks_total offset 1h) > 0)[6h:1h]) >= 5
          or count_over_time(
          (quantile by (cluster) (0.5, loquet_lost_locks_total offset 30m - loquet_lost_locks_total offset 90m) > 0)[6h:1h]) >= 5
        labels: {severity: warning}
        annotations:
          summary: 'Clients of {{ $labels.cluster }} have lost locks in five of the last six hours'
          description: >-
            Usually a scheduled job has outgrown its lease, and works without its lock in every run. The log names the key
            and the client under `a lock was lost`, and `loquet why KEY` explains the loss. See docs/start/how-locks-work.md.

      - alert: LoquetRunFailed
        # The ranges bridge outages, and the time in which the next run is in progress. The day counts from the first
        # sample of the failure, because a long or late run can have been due days before that.
        # The first line covers a run that fails after `loquet forget` has deleted its own success.
        expr: >-
          (max by (cluster, key) (loquet_run_failure_time_seconds) > max by (cluster, key) (loquet_run_success_time_seconds)
          or max by (cluster, key) (max_over_time(loquet_run_failure_time_seconds[1d]))
          > max by (cluster, key) (max_over_time(loquet_run_success_time_seconds[1d])))
          unless max by (cluster, key) (max_over_time(loquet_run_failure_time_seconds[1d]))
          == max by (cluster, key) (max_over_time(loquet_run_failure_time_seconds[1d] offset 1d))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A run of the job {{ printf "%q" $labels.key }} in {{ $labels.cluster }} has failed or was lost'
          description: >-
            `loquet show KEY` lists the job's runs, with their hosts and exit codes. Read the job's output on the host of
            that run. If the job is safe to repeat, start it with `loquet run --redo`. This alert ends
            when the job succeeds, or a day after the failure. See "A scheduled job did not run" in
            docs/operate/troubleshooting.md.

      - alert: LoquetRunOverdue
        # The latest time counts, because a node that lags may still have the record of the run before.
        expr: max by (cluster, key) (loquet_run_overdue_time_seconds) < time()
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The job {{ printf "%q" $labels.key }} in {{ $labels.cluster }} is overdue'
          description: >-
            Its next run has not begun in time, or its latest run hangs. `loquet show KEY` says when the run was due, and
            which host has the job. End a job that hangs. Otherwise check the job's scheduler, and that `at` matches its
            schedule. Before you make up a run, also check whether its work was done. If the job is retired, run
            `loquet forget KEY`. See "A scheduled job did not run" in docs/operate/troubleshooting.md.

      - alert: LoquetBadFrames
        expr: rate(loquet_bad_frames_total[5m]) > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} keeps receiving malformed requests'
          description: >-
            The log shows the sender's address. A common cause is an HTTP health check aimed at the client port. Point
            it at `/readyz` on the admin port.

  - name: loquet-security
    rules:
      - alert: LoquetCertificateEnds
        # Connections routinely last until a short-lived certificate expires, although the client has a renewed one.
        expr: >-
          loquet_certificate_end_time_seconds - time() < 14 * 86400
          unless loquet_certificate_warning_time_seconds > time()
          unless loquet_certificate_end_time_seconds{which="client_connection"} - loquet_certificate_warning_time_seconds < 86400
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A certificate ({{ $labels.which }}) at {{ $labels.instance }} {{ if lt $value 0.0 }}has expired{{ else }}expires soon{{ end }} and has no successor'
          description: >-
            Once it has expired, the connections that depend on it fail. The node's log names the certificate, and
            `loquet status` names the clients. See "Renew certificates" in docs/operate/certificates.md.

      - alert: LoquetReloadFailed
        expr: loquet_reload_failed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} could not reload its configuration, certificates or ACLs'
          description: >-
            The node keeps using the old ones, but would fail to start after a restart. `loquet status` shows the file
            and the cause.

      - alert: LoquetReloadPending
        expr: loquet_pending_reload{file=~"rights|http-tokens"} == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} does not enforce its changed {{ $labels.file }} file yet'
          description: >-
            Check that the file is complete, and run `systemctl reload loquetd` or send SIGUSR1.

      - alert: LoquetRestartPending
        expr: loquet_pending_restart > 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} needs a restart to apply changed options'
          description: >-
            `loquet status` names the options. Restart one node at a time.

      - alert: LoquetPlainAllowed
        expr: loquet_plain_allowed == 1
        for: 30m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} has a certificate but still accepts unauthenticated plaintext connections'
          description: >-
            Finish the steps of "Enable TLS without downtime" in docs/install/by-hand.md.

      - alert: LoquetConnectionsRefused
        expr: rate(loquet_refused_connections_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} keeps refusing connections to its {{ $labels.port }} port'
          description: >-
            The log shows the address and the reason. See "TLS or permission errors" in docs/operate/troubleshooting.md.

      - alert: LoquetLocksDenied
        # The second branch notices a job that runs at least every quarter of an hour.
        expr: >-
          sum by (cluster) (increase(loquet_denied_requests_total{right="lock"}[5m])) > 0
          or sum by (cluster) (increase(loquet_denied_requests_total{right="lock"}[16m])) > 0
          and sum by (cluster) (increase(loquet_denied_requests_total{right="lock"}[16m] offset 16m)) > 0
          and sum by (cluster) (increase(loquet_denied_requests_total{right="lock"}[16m] offset 32m)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A client of {{ $labels.cluster }} keeps failing to lock keys that the ACL denies it'
          description: >-
            Its work does not run. The log shows the client name and the key. Correct the key, or add a rule. See "Control
            access with an ACL" in docs/operate/access.md.

      - alert: LoquetRightsLacking
        expr: rate(loquet_denied_requests_total[5m]) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} keeps denying requests that lack the {{ $labels.right }} permission'
          description: >-
            The log shows the client name and the key. If the other nodes do not deny these requests, compare their ACL
            files.
