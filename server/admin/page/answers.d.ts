// What the page reads of the server's answers: server/admin/openapi.yaml.

interface AsOf { index: number; wall_ms: number; steady_ms?: number; role: string }

interface Member { node: number; address: string; role: string; leader: boolean }
interface Peer { node: number; up: boolean; reason: string; changed_ago_ms: number | null; health: string }
interface Usage { used: number; limit: number | null; identity?: string | null }
interface Permission { right: string; key?: string; prefix?: string }
interface Caller { name: string; left_s: number; expiring: boolean; permissions: Permission[]; more: boolean }
interface Security {
  authenticates: boolean; certificate_days: number; ca_days: number | null; expiring: Record<string, number>;
  expiring_clients: { identity: string | null; left_s: number }[];
}
interface Disk { free_bytes: number | null; sync_ms: number; pending_ms: number }
interface Status {
  version: string; name: string; role: string; uptime_ms: number; connections: number;
  alone?: boolean; ready: boolean; not_ready: string; stopping: boolean; warnings: { code: string; message: string }[];
  limits: Record<"max_keys" | "max_waiters" | "max_state_bytes" | "max_connections" | "lock_quota" | "connection_quota" |
    "reservations" | "pool_lists" | "pool_list_bytes" | "run_records", Usage | null>;
  largest_users: { locks: Usage[]; connections: Usage[] } | null;
  security: Security | null; caller?: Caller; level: { active: number };
  // A single server has none of these.
  durable?: boolean; node?: number; term?: number; members?: Member[]; peers?: Peer[];
  creation?: { state: string } | null; quarantine?: { active: boolean };
  health?: string; disk?: Disk; backup_ago_ms?: number | null; backup_failed_ago_ms?: number | null;
}

interface Client { name: string | null; node: number | null; remote_address?: string }
interface Valued { value?: string; value_base64?: string }
interface Slotted { slots: number[] | null; items: string[] | null }
interface Holder extends Client, Valued, Slotted {
  token: string; held_ms: number | null; lease_ms: number | null; left_ms: number; renewed_ago_ms: number | null;
  slot: number | null; limit: number;
}
interface Waiter extends Client, Valued {
  wants_slot: boolean; count: number;
  position: number; lease_ms: number; limit: number; waited_ms: number | null; wait_left_ms: number | null;
}
interface Counts { key: string; holders: number; limit: number | null; waiters: number }
interface Listed extends Counts { holder: Holder | null }
interface IdlePools { total: number; pools: { key: string; size: number; reserved: number }[] }
interface Listing {
  as_of: AsOf; keys: number; waiters: number; next: string | null; locks: Listed[]; unheld: Listed[]; reserved: number;
  idle_pools?: IdlePools;
}
interface OneLock extends Counts {
  as_of: AsOf; holding: Holder[]; queue: Waiter[]; reserved: number; reservations: Reservation[];
  pool: { size: number; items: string[] | null; held: number } | null; run: Run | null;
}

interface Attempt {
  launched_ms: number; started_ms?: number | null; name?: string | null; remote_address?: string; exit?: number; duration_ms?: number;
}
interface PastRun extends Attempt { state: "succeeded" | "failed" | "lost" | "missed"; count: number; first_ms: number }
interface Run extends Attempt {
  state: "running" | "succeeded" | "failed" | "lost" | "started"; attempts: number; success_ms: number | null;
  // Behind a balancer, a node of the previous release may answer, which has none of these.
  next_ms?: number | null; overdue?: boolean; unwatched?: "level" | "never" | "shedlock" | "no_schedule" | null; past?: PastRun[];
}
interface Job extends Run { key: string }
interface Runs { as_of: AsOf; total: number; attention: number; recovered?: number; unwatched?: number; runs: Job[] }

interface Reservation { item: string | null; slot: number | null; by: string | null; reason: string; at_ms: number; ago_ms: number }
interface Reservations { total: number; reservations: (Reservation & Counts)[] }
interface Slot {
  slot: number; item: string | null; reservation: Reservation | null;
  holder: { name: string | null; remote_address?: string; held_ms: number | null } | null;
}
interface Pool { as_of?: AsOf; size: number; numbered: boolean; slots: Slot[] }

interface LockEvent extends Client, Slotted {
  event: string; index: number; ago_ms: number; at_ms?: number | null; token: string | null; by: string | null; reason: string | null;
  lease_ms: number | null; held_ms: number | null; renewed_before_ms: number | null; overdue_ms: number | null;
  waited_ms: number | null;
}
interface LockHistory {
  as_of: AsOf; enabled: boolean; more: boolean; reach_ms: number; loss_reach_ms: number;
  gaps: { ago_ms: number; at_ms?: number | null; reason: string }[]; events: LockEvent[];
}

interface Histogram { counts: number[] }
interface LeaderChange { ago_ms: number; term: number; leader: number | null }
interface Activity {
  as_of: AsOf; uptime_ms: number; keys: number; waiters: number;
  counters: { acquires: number; grants: number; expiries: number; forced: number; lost_locks: number };
  latency: { bounds_us: number[]; wait: Histogram; commit: Histogram | null; journal: Histogram | null };
  hot: { window_ms: number; exact: boolean; keys: { key: string; acquires: number }[] };
  leaders: LeaderChange[];
}
