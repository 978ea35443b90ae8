package loquet.spring.boot;

import java.time.Duration;
import loquet.LoquetClient;
import loquet.shedlock.LoquetLockProvider;
import loquet.spring.LoquetLockRegistry;
import loquet.spring.LoquetLockRegistry6;
import net.javacrumbs.shedlock.core.LockProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.integration.support.locks.LockRegistry;

/** The adapters. Each has a class of its own, which is loaded only if its framework is present. */
final class AdapterConfigurations {
    /** A class that is new in Spring Integration 7. */
    private static final String VERSION_7 = "org.springframework.integration.support.locks.DistributedLock";

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockProvider.class)
    @ConditionalOnProperty(name = "loquet.shedlock.enabled", havingValue = "true", matchIfMissing = true)
    @ConditionalOnSingleCandidate(LoquetClient.class)
    @ConditionalOnMissingBean(LockProvider.class)
    static final class ShedLock {
        @Bean
        @Lazy(false)
        LoquetLockProvider loquetLockProvider(LoquetClient client, LoquetProperties properties) {
            return new LoquetLockProvider(client, Settings.prefix("loquet.shedlock.prefix", properties.shedlock().prefix()),
                    Settings.duration("loquet.shedlock.outage-wait", properties.shedlock().outageWait(), Duration.ZERO));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(LockRegistry.class)
    @ConditionalOnMissingClass(VERSION_7)
    @ConditionalOnProperty(name = "loquet.registry.enabled", havingValue = "true", matchIfMissing = true)
    @ConditionalOnSingleCandidate(LoquetClient.class)
    @ConditionalOnMissingBean(LockRegistry.class)
    static final class Registry6 {
        @Bean
        @Lazy(false)
        LoquetLockRegistry6 loquetLockRegistry(LoquetClient client, LoquetProperties properties) {
            return new LoquetLockRegistry6(client, registryPrefix(properties), registryLease(properties));
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = VERSION_7)
    @ConditionalOnProperty(name = "loquet.registry.enabled", havingValue = "true", matchIfMissing = true)
    @ConditionalOnSingleCandidate(LoquetClient.class)
    @ConditionalOnMissingBean(LockRegistry.class)
    static final class Registry7 {
        @Bean
        @Lazy(false)
        LoquetLockRegistry loquetLockRegistry(LoquetClient client, LoquetProperties properties) {
            return new LoquetLockRegistry(client, registryPrefix(properties), registryLease(properties));
        }
    }

    private AdapterConfigurations() {
    }

    private static String registryPrefix(LoquetProperties properties) {
        return Settings.prefix("loquet.registry.prefix", properties.registry().prefix());
    }

    private static Duration registryLease(LoquetProperties properties) {
        return Settings.duration("loquet.registry.lease", properties.registry().lease(), Duration.ofSeconds(1));
    }
}
