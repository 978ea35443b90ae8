package loquet;

import java.time.Instant;

/**
 * One run of a {@linkplain LoquetClient#scheduled(String, java.time.Duration, ScheduleOptions, ScheduledJob) scheduled} job.
 *
 * @param lock the lock on the job's key, with its fencing token. The call releases it, so the job must not
 * @param launched when the run was {@linkplain ScheduleOptions#withAt due}, or with {@code "any"} when its first call began. All attempts
 *     share it, so derive the date that the job works on from it
 * @param attempt the number of this attempt, which is above 1 only after a take-over
 */
public record Run(LoquetLock lock, Instant launched, int attempt) {
}
