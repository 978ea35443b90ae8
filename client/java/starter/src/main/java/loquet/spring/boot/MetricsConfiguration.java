package loquet.spring.boot;

import io.micrometer.core.instrument.binder.MeterBinder;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The metrics of the auto-configured client. The application's own client reports no events to the starter, so it has none. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(MeterBinder.class)
@ConditionalOnBean(HeldLocks.class)
final class MetricsConfiguration {
    @Bean
    ClientMetrics loquetMetrics(HeldLocks held) {
        return new ClientMetrics(held);
    }
}
