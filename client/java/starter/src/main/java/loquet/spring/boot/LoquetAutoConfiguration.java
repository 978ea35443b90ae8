package loquet.spring.boot;

import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.ConfigurableEnvironment;

/**
 * Configures a client, and the adapters, health indicator and metrics whose frameworks are present. Each bean yields to one that the
 * application defines.
 */
@AutoConfiguration
@ConditionalOnProperty(name = "loquet.enabled", havingValue = "true", matchIfMissing = true)
@EnableConfigurationProperties(LoquetProperties.class)
@Import({ClientConfiguration.class, // The others have conditions on its bean, so it comes first.
    AdapterConfigurations.ShedLock.class, AdapterConfigurations.Registry6.class, AdapterConfigurations.Registry7.class,
    HealthConfigurations.Boot3.class, HealthConfigurations.Boot4.class, MetricsConfiguration.class})
public final class LoquetAutoConfiguration {
    @Bean
    static BeanFactoryPostProcessor loquetPemTextCheck(ConfigurableEnvironment environment) {
        return beans -> Settings.refusePemText(environment);
    }
}
