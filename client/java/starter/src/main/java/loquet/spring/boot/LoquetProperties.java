package loquet.spring.boot;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.convert.DurationUnit;

/**
 * The settings under {@code loquet}. An unknown one is an error, so that a typo cannot select the default server or disable TLS. A
 * duration without a unit is in seconds.
 *
 * <p>With Actuator, the health indicator {@code loquet} is UP if the cluster answers a read.
 * {@code management.health.loquet.enabled=false} removes it, and a bean named {@code loquetHealthIndicator} replaces it.
 *
 * <p>With Micrometer, the client has these meters under {@code loquet.client}. A {@link LoquetEventListener} gets the events themselves.
 *
 * <ul>
 * <li>The timers {@code acquires}, {@code renewals} and {@code holds} have the tag {@code outcome}: ok, held, busy, unavailable, unknown,
 *     lost, denied or other.
 * <li>The counters {@code losses} and {@code disconnects} count lost locks, and servers that became unusable.
 * <li>The gauges {@code locks} and {@code servers} count held locks and usable servers.
 * </ul>
 *
 * @param enabled Whether to configure Loquet's beans.
 * @param endpoints Servers, as HOST[:PORT]. At most 16. If unset, those in the file that LOQUET_CONFIG names come first.
 * @param name Name that other clients see. Defaults to "HOST/PID PROGRAM". An empty name sends none.
 * @param shutdownTimeout How long a shutdown waits for a server to confirm the releases of finished work.
 * @param ssl TLS settings.
 * @param shedlock Settings of the ShedLock provider.
 * @param registry Settings of the Spring Integration lock registry.
 * @param health Settings of the health indicator.
 */
@ConfigurationProperties(prefix = "loquet", ignoreUnknownFields = false)
public record LoquetProperties(
        @DefaultValue("true") boolean enabled,
        @DefaultValue(DEFAULT_ENDPOINT) List<String> endpoints,
        String name,
        @DefaultValue("20s") @DurationUnit(ChronoUnit.SECONDS) Duration shutdownTimeout,
        @DefaultValue Ssl ssl,
        @DefaultValue Shedlock shedlock,
        @DefaultValue Registry registry,
        @DefaultValue Health health) {
    static final String DEFAULT_ENDPOINT = "127.0.0.1:7311";

    /** Copies the endpoints. */
    public LoquetProperties {
        endpoints = List.copyOf(endpoints);
    }

    /**
     * The settings under {@code loquet.ssl}.
     *
     * @param enabled Whether to use TLS. By default, it is on if a bundle, a LOQUET_TLS variable or LOQUET_CONFIG's file says so.
     * @param bundle Name of the SSL bundle with the CAs to trust and, for mTLS, the client's certificate. New connections use a reloaded
     *     bundle, and held locks are unaffected.
     */
    public record Ssl(Boolean enabled, String bundle) {
    }

    /**
     * The settings under {@code loquet.shedlock}.
     *
     * @param enabled Whether to configure a LockProvider if ShedLock is present.
     * @param prefix Text that precedes a lock's name in its key.
     * @param outageWait How long a job that is due waits for a server, within its lockAtLeastFor. Zero makes one attempt.
     */
    public record Shedlock(
            @DefaultValue("true") boolean enabled,
            @DefaultValue("shedlock/") String prefix,
            @DefaultValue("30s") @DurationUnit(ChronoUnit.SECONDS) Duration outageWait) {
    }

    /**
     * The settings under {@code loquet.registry}.
     *
     * @param enabled Whether to configure a LockRegistry if Spring Integration is present.
     * @param prefix Text that precedes a lock's name in its key.
     * @param lease How long a lock outlives a process that dies.
     */
    public record Registry(
            @DefaultValue("true") boolean enabled,
            @DefaultValue("spring/") String prefix,
            @DefaultValue("30s") @DurationUnit(ChronoUnit.SECONDS) Duration lease) {
    }

    /**
     * The settings under {@code loquet.health}.
     *
     * @param key Key that the health indicator reads. It is never locked. If a server refuses it for lack of the "see" permission, the
     *     indicator is UP with a warning. It then tries the key once an hour, which counts as a denied request.
     * @param timeout How long the health indicator waits for a server.
     */
    public record Health(
            @DefaultValue("spring/health") String key,
            @DefaultValue("2s") @DurationUnit(ChronoUnit.SECONDS) Duration timeout) {
    }
}
