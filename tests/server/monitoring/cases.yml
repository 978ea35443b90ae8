# For each alert: series on which it fires, and series just short of that. They are laid over those of two healthy nodes.
# A name begins with its node. Values are in promtool's notation, one a minute for 40 minutes: 0+5x2 is 0 5 10.
# fires_at is the first step at which the alert fires, counted from 0. fires_instead lists other alerts of the silent series.

LoquetUnavailable:
  fires_at: 2
  fires:
    1 loquet_ready: 1 0+0x39
    2 loquet_ready: 1 0+0x39
    # One node has lost its disk, and the other its leader during a quarantine.
    1 loquet_role{role="waiting"}: 1x40
    2 loquet_role{role="waiting"}: 0+0x40
    2 loquet_quarantine_seconds: 3636x40
    2 loquet_has_leader: 0+0x40
  silent:
    1 loquet_ready: 1 0 1x38
    2 loquet_ready: 1 0 1x38

LoquetNoCluster:
  fires_at: 1
  step_s: 21600
  fires:
    1 loquet_role{role="waiting"}: 1x40
    2 loquet_role{role="waiting"}: 1x40
    # What else empty nodes report raises no other alert.
    1 loquet_ready: 0+0x40
    2 loquet_ready: 0+0x40
    1 loquet_peer_up{peer="2"}: 0+0x40
    1 loquet_members{role="voter"}: 0+0x40
    1 loquet_level: 1x40
    1 loquet_level_highest: 3x40
  silent:
    1 loquet_role{role="waiting"}: 1x40
    2 loquet_role{role="waiting"}: 0+0x40

LoquetQuarantine:
  fires_at: 1
  given:
    1 loquet_has_leader: 1x40
  fires:
    1 loquet_quarantine_seconds: 3636-60x40
    1 loquet_ready: 0+0x40
    2 loquet_ready: 0+0x40
    1 loquet_busy_total: 0+1x40
  silent:
    1 loquet_quarantine_seconds: 0 30 0+0x38

LoquetOtherInstance:
  fires_at: 1
  fires:
    1 loquet_other_instance: 0 1 0+0x38
  silent:
    1 loquet_other_instance: 0+0x40

LoquetInstancesDiffer:
  fires_at: 1
  given:
    1 loquet_instance_info{instance_id="a"}: 1x40
  fires:
    2 loquet_instance_info{instance_id="b"}: 1x40
  fires_instead: [LoquetStateReplaced]
  silent:
    2 loquet_instance_info{instance_id="b"}: 1 stale
    2 loquet_instance_info{instance_id="a"}: _ 1x39

LoquetStateReplaced:
  fires_at: 3
  fires:
    1 loquet_instance_info{instance_id="a"}: 1 1 stale
    1 loquet_instance_info{instance_id="b"}: _ _ _ 1x37
  silent:
    1 loquet_instance_info{instance_id="a"}: 1 1 stale 1x37

LoquetNotScraped:
  fires_at: 4
  fires:
    1 up: 1 stale
    2 up: 1 stale
    3 up{cluster="staging"}: 1x40
    3 loquet_ready{cluster="staging"}: 1x40
  silent:
    1 up: 1 stale _ _ 1x36
    2 up: 1 stale _ _ 1x36

LoquetNodeDown:
  fires_at: 6
  fires:
    1 up: 1 0+0x5 1x33
  silent:
    1 up: 1 0+0x4 1x34

LoquetNodeNotReady:
  fires_at: 6
  fires:
    1 loquet_ready: 1 0+0x5 1x33
  silent:
    1 loquet_ready: 1 0+0x4 1x34

LoquetNodeFlapping:
  fires_at: 22
  fires:
    1 loquet_ready: 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 0 1 1x15
  silent:
    # Two rolling restarts within a quarter of an hour.
    1 loquet_ready: 1 0 1x5 0 1x31
    2 loquet_ready: 1x2 0 1x5 0 1x29

LoquetNodeRestarting:
  fires_at: 4
  fires:
    1 process_start_time_seconds: 0+60x4 240x35
  silent:
    1 process_start_time_seconds: 0+60x3 180x36

LoquetLinkDown:
  fires_at: 10
  fires:
    1 loquet_peer_up{peer="2"}: 0+0x40
  silent:
    1 loquet_peer_up{peer="2"}: 0+0x9 1x30

LoquetLeaderUnstable:
  fires_at: 23
  fires:
    1 loquet_leader_changes_total: 0+0x15 1+1x7 8x16
    2 loquet_leader_changes_total: 0+0x15 1+1x7 8x16
  silent:
    1 loquet_leader_changes_total: 0+0x15 1+1x6 7x17
    2 loquet_leader_changes_total: 0+0x15 1+1x6 7x17

LoquetPeerBehind:
  fires_at: 10
  given:
    1 loquet_peer_up{peer="2"}: 1x40
  fires:
    1 loquet_peer_lag_entries{peer="2"}: 5001x40
  silent:
    1 loquet_peer_lag_entries{peer="2"}: 90000-10000x8 5000x31

LoquetFewVoters:
  fires_at: 30
  given:
    1 loquet_members{role="standby"}: 0+0x40
  fires:
    1 loquet_members{role="voter"}: 2x40
    1 loquet_alone: 0+0x40
  silent:
    1 loquet_members{role="voter"}: 2x20 3x19

LoquetUpgradeUnfinished:
  fires_at: 28
  step_s: 21600
  given:
    1 loquet_level_highest: 2x40
  fires:
    1 loquet_level: 1x40
  silent:
    1 loquet_level: 1x24 2x15

LoquetDiskFull:
  fires_at: 2
  fires:
    1 loquet_disk_full: 0 1x39
  silent:
    1 loquet_disk_full: 0 1 0+0x38

LoquetDiskHung:
  fires_at: 2
  fires:
    1 loquet_disk_hung: 0 1x39
  silent:
    1 loquet_disk_hung: 0 1 0+0x38

LoquetDiskLow:
  fires_at: 10
  fires:
    1 loquet_disk_free_bytes: 1073741823x40
  silent:
    1 loquet_disk_free_bytes: 1073741824x40

LoquetDiskSlow:
  fires_at: 11
  given:
    1 loquet_journal_write_seconds_bucket{le="0.25"}: 0+1000x40
    1 loquet_journal_write_seconds_bucket{le="+Inf"}: 0+1000x40
  fires:
    1 loquet_journal_write_seconds_bucket{le="0.1"}: 0+989.9x40
  silent:
    1 loquet_journal_write_seconds_bucket{le="0.1"}: 0+990.1x40

LoquetCommitsSlow:
  fires_at: 11
  given:
    1 loquet_commit_seconds_bucket{le="1"}: 0+1000x40
    1 loquet_commit_seconds_bucket{le="+Inf"}: 0+1000x40
  fires:
    1 loquet_commit_seconds_bucket{le="0.5"}: 0+989.9x40
  silent:
    1 loquet_commit_seconds_bucket{le="0.5"}: 0+990.1x40

LoquetProcessorBusy:
  fires_at: 20
  fires:
    1 process_cpu_seconds_total: 0+54.5x40
  silent:
    1 process_cpu_seconds_total: 0+53.5x40

LoquetManyLocks:
  fires_at: 5
  given:
    1 loquet_locks_limit: 100x40
  fires:
    1 loquet_locks: 81x40
  silent:
    1 loquet_locks: 100x3 80x36

LoquetManyWaiters:
  fires_at: 5
  given:
    1 loquet_waiters_limit: 100x40
  fires:
    1 loquet_waiters: 81x40
  silent:
    1 loquet_waiters: 100x3 80x36

LoquetLargeState:
  fires_at: 5
  given:
    1 loquet_state_limit_bytes: 100x40
  fires:
    1 loquet_state_bytes: 81x40
  silent:
    1 loquet_state_bytes: 100x3 80x36

LoquetManyConnections:
  fires_at: 5
  given:
    1 loquet_connections_limit: 100x40
  fires:
    1 loquet_connections: 81x40
  silent:
    1 loquet_connections: 100x3 80x36

LoquetLockQuotaNearlyFull:
  fires_at: 5
  fires:
    1 loquet_lock_quota_used_ratio: 0.81x40
  silent:
    1 loquet_lock_quota_used_ratio: 1x3 0.8x36
    2 loquet_lock_quota_used_ratio: 1x3 0.8x36

LoquetConnectionQuotaNearlyFull:
  fires_at: 5
  fires:
    1 loquet_connection_quota_used_ratio: 0.81x40
  silent:
    1 loquet_connection_quota_used_ratio: 1x3 0.8x36

LoquetManyReservations:
  fires_at: 5
  given:
    1 loquet_reservations_limit: 100x40
  fires:
    1 loquet_reservations: 81x40
  silent:
    1 loquet_reservations: 100x3 80x36

LoquetManyPoolLists:
  fires_at: 5
  given:
    1 loquet_pool_lists_limit: 100x40
    1 loquet_pool_list_limit_bytes: 1000x40
  fires:
    1 loquet_pool_lists: 81x3 0x36
    1 loquet_pool_list_bytes: 0x3 810x36
  silent:
    1 loquet_pool_lists: 100x3 80x36
    1 loquet_pool_list_bytes: 1000x3 800x36

LoquetManyRunRecords:
  fires_at: 5
  given:
    1 loquet_run_records_limit: 4096x40
    2 loquet_run_records_limit: 4096x40
  fires:
    1 loquet_run_records: 3277x40
    2 loquet_run_records: 0+0x40 # a node that has yet to catch up
  silent:
    1 loquet_run_records: 4096x3 3276x36
    2 loquet_run_records: 3276x40

LoquetRunFailed:
  fires_at: 11
  fires:
    # After `loquet forget`, a run that had succeeded has failed, with the same due time.
    1 loquet_run_failure_time_seconds{key="job"}: 200x40
    2 loquet_run_failure_time_seconds{key="job"}: 200x40
    1 loquet_run_success_time_seconds{key="job"}: 200 0x39
  silent:
    1 loquet_run_failure_time_seconds{key="job"}: 200x9 stale
    1 loquet_run_success_time_seconds{key="job"}: 100x9 200x30

LoquetRunOverdue:
  fires_at: 16
  fires:
    # The alert waits no longer because the nodes restart in turn.
    1 loquet_run_overdue_time_seconds{key="job"}: 300x7 stale _ 300x30
    2 loquet_run_overdue_time_seconds{key="job"}: 300x11 stale _ 300x26
  silent:
    # A run begins nine minutes after the job became overdue, and one node lags.
    1 loquet_run_overdue_time_seconds{key="late"}: 300x14 86700x25
    2 loquet_run_overdue_time_seconds{key="late"}: 300x40
    # A restore or `loquet forget` ends the series.
    1 loquet_run_overdue_time_seconds{key="restored"}: 300x4 stale

LoquetRefusingAcquires:
  fires_at: 11
  fires:
    1 loquet_busy_total: 0+1x40
  silent:
    1 loquet_busy_total: 0+100x5 500x34

LoquetRefusingConnections:
  fires_at: 11
  fires:
    1 loquet_quota_refusals_total{quota="connections"}: 0+1x40
  silent:
    1 loquet_quota_refusals_total{quota="connections"}: 0+100x5 500x34
    1 loquet_quota_refusals_total{quota="locks"}: 0+1x40

LoquetUnknownOutcomes:
  fires_at: 11
  fires:
    1 loquet_unknown_outcomes_total{reason="lost"}: 0+1x40
  silent:
    1 loquet_unknown_outcomes_total{reason="lost"}: 0+100x5 500x34

LoquetLocksLost:
  fires_at: 16
  fires:
    # Neither lasts long enough alone.
    1 loquet_late_renewals_total: 0+1x8 8x31
    1 loquet_lost_locks_total: 0x8 1+1x7 8x23
  silent:
    # One outage, after which the holders return for five minutes.
    1 loquet_late_renewals_total: 0+100x5 500x34
    1 loquet_lost_locks_total: 0+100x5 500x34
    1 loquet_expiries_total: 0+100x40

LoquetLocksLostHourly:
  fires_at: 30
  step_s: 600
  fires:
    1 loquet_lost_locks_total: &hourly 0x2 1x5 2x5 3x5 4x5 5x5 6x5 7x1
    2 loquet_lost_locks_total: *hourly
  silent:
    # One outage, whose holders return over four hours, and a restart of each node.
    1 loquet_lost_locks_total: 0x2 50x5 53x5 54x5 55x5 0x13
    2 loquet_lost_locks_total: 0x2 50x5 53x5 54x5 55x11 0x7

LoquetBadFrames:
  fires_at: 31
  fires:
    1 loquet_bad_frames_total: 0+1x40
  silent:
    1 loquet_bad_frames_total: 0+100x5 500x34

LoquetCertificateEnds:
  fires_at: 1
  fires:
    1 loquet_certificate_end_time_seconds{which="cert"}: 1200000x40
    1 loquet_certificate_warning_time_seconds{which="cert"}: 0+0x40
  silent:
    1 loquet_certificate_end_time_seconds{which="cert"}: 1220000x40
    # A short-lived certificate whose warning period has not begun.
    2 loquet_certificate_end_time_seconds{which="cert"}: 3600x40
    2 loquet_certificate_warning_time_seconds{which="cert"}: 2880x40
    # A connection that outlasts the warning period of a short-lived certificate.
    2 loquet_certificate_end_time_seconds{which="client_connection"}: 86399x40
    2 loquet_certificate_warning_time_seconds{which="client_connection"}: 0+0x40

LoquetClockDiffers:
  fires_at: 11
  fires:
    1 loquet_clock_skew_seconds: 0 61x39
  silent:
    # A machine that boots with an old time, and one that is just within the limit.
    1 loquet_clock_skew_seconds: 600x9 0x30
    2 loquet_clock_skew_seconds: 60x40

LoquetSettingsDiffer:
  fires_at: 31
  fires:
    1 loquet_setting_differs{setting="max_lease"}: 0 1x39
  silent:
    # Two rolling changes, one after the other.
    1 loquet_setting_differs{setting="max_lease"}: 1x19 0x20
    1 loquet_setting_differs{setting="rights"}: 0x19 1x20

LoquetBackupFailed:
  fires_at: 20
  step_s: 600
  fires:
    # One of three hourly jobs always fails, and another succeeds soon afterward.
    1 loquet_backup_failed: 0x5 1 0x4 1 0x4 1 0x22
    1 loquet_backup_failures_total: 0x5 1x5 2x5 3x22
  silent:
    1 loquet_backup_failed: 0x5 1 0x33
    1 loquet_backup_failures_total: 0x5 1x34

LoquetNoBackup:
  fires_at: 30
  step_s: 3600
  fires:
    1 loquet_backup_time_seconds: 3600x40
  silent:
    # A daily backup, and a restart of all nodes that makes them forget the second one.
    1 loquet_backup_time_seconds: 0x23 86400x5 0x10

LoquetReloadFailed:
  fires_at: 10
  fires:
    1 loquet_reload_failed: 1x40
  silent:
    1 loquet_reload_failed: 1x5 0x34

LoquetReloadPending:
  fires_at: 30
  fires:
    1 loquet_pending_reload{file="rights"}: 1x40
  silent:
    1 loquet_pending_reload{file="rights"}: 1x20 0x19
    1 loquet_pending_reload{file="revoked"}: 1x40

LoquetRestartPending:
  fires_at: 30
  fires:
    1 loquet_pending_restart: 1x40
  silent:
    1 loquet_pending_restart: 2x20 0x19

LoquetPlainAllowed:
  fires_at: 30
  fires:
    1 loquet_plain_allowed: 1x40
  silent:
    1 loquet_plain_allowed: 1x20 0x19

LoquetConnectionsRefused:
  fires_at: 16
  fires:
    1 loquet_refused_connections_total{port="client"}: 0+1x40
  silent:
    1 loquet_refused_connections_total{port="client"}: 0+100x5 500x34

LoquetLocksDenied:
  fires_at: 11
  fires:
    1 loquet_denied_requests_total{right="lock"}: 0+1x9 9x30
  silent:
    # One mistyped key, and its correction three minutes later, which is wrong too.
    1 loquet_denied_requests_total{right="lock"}: 0 1x2 2x36
    1 loquet_denied_requests_total{right="see"}: 0 1x9 2x9 3x9 4x9

LoquetRightsLacking:
  fires_at: 16
  fires:
    1 loquet_denied_requests_total{right="admin"}: 0+1x40
  silent:
    1 loquet_denied_requests_total{right="admin"}: 0+100x5 500x34
