package loquet.spring.boot;

import loquet.LoquetClient;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.health.autoconfigure.contributor.ConditionalOnEnabledHealthIndicator;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The health indicator. Spring Boot 3 and 4 have the same API for it, in different packages. */
final class HealthConfigurations {
    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(org.springframework.boot.actuate.health.HealthIndicator.class)
    @org.springframework.boot.actuate.autoconfigure.health.ConditionalOnEnabledHealthIndicator("loquet")
    @ConditionalOnSingleCandidate(LoquetClient.class)
    @ConditionalOnMissingBean(name = {"loquetHealthIndicator", "loquetHealthContributor"})
    static final class Boot3 {
        @Bean
        org.springframework.boot.actuate.health.HealthIndicator loquetHealthIndicator(LoquetClient client, LoquetProperties properties) {
            HealthProbe probe = new HealthProbe(client, properties.health());
            return () -> {
                HealthProbe.Result result = probe.check();
                return org.springframework.boot.actuate.health.Health.status(result.status()).withDetails(result.details()).build();
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(HealthIndicator.class)
    @ConditionalOnEnabledHealthIndicator("loquet")
    @ConditionalOnSingleCandidate(LoquetClient.class)
    @ConditionalOnMissingBean(name = {"loquetHealthIndicator", "loquetHealthContributor"})
    static final class Boot4 {
        @Bean
        HealthIndicator loquetHealthIndicator(LoquetClient client, LoquetProperties properties) {
            HealthProbe probe = new HealthProbe(client, properties.health());
            return () -> {
                HealthProbe.Result result = probe.check();
                return Health.status(result.status()).withDetails(result.details()).build();
            };
        }
    }

    private HealthConfigurations() {
    }
}
