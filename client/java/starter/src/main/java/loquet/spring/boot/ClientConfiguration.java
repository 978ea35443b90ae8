package loquet.spring.boot;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import loquet.ClientBuilder;
import loquet.Event;
import loquet.InvalidRequestException;
import loquet.LoquetClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.Environment;

/** The client, and the beans that close it. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnMissingBean(LoquetClient.class)
final class ClientConfiguration {
    private final Environment environment;

    ClientConfiguration(Environment environment) {
        this.environment = environment;
    }

    @Bean
    static ClientCloser loquetClientCloser() {
        return new ClientCloser();
    }

    @Bean
    HeldLocks loquetHeldLocks() {
        return new HeldLocks();
    }

    /** Contacts no server, so the application also starts in an outage. It is never lazy, so that bad settings stop the start. */
    @Bean(destroyMethod = "")
    @Lazy(false)
    LoquetClient loquetClient(LoquetProperties properties, ObjectProvider<SslBundles> bundles,
            ObjectProvider<LoquetEventListener> listeners, ClientCloser closer, HeldLocks held) {
        Duration timeout = Settings.duration("loquet.shutdown-timeout", properties.shutdownTimeout(), Duration.ZERO);
        ClientBuilder builder = LoquetClient.builder().onEvent(combine(listeners.orderedStream().toList()));
        if (!isDefault(properties.endpoints())) {
            setEndpoints(builder, properties.endpoints());
        }
        setTls(builder, properties.ssl(), bundles);
        if (properties.name() != null) {
            builder.name(Settings.text("loquet.name", properties.name()));
        }
        LoquetClient client = build(builder);
        closer.closeAtShutdown(client, held, timeout);
        return client;
    }

    /** Returns whether no property sets the endpoints. The builder then chooses the same servers as the loquet command, or refuses. */
    private boolean isDefault(List<String> endpoints) {
        return endpoints.equals(List.of(LoquetProperties.DEFAULT_ENDPOINT))
                && !Binder.get(environment).bind("loquet.endpoints", Bindable.listOf(String.class)).isBound();
    }

    private static void setEndpoints(ClientBuilder builder, List<String> endpoints) {
        try {
            builder.endpoints(Settings.text("loquet.endpoints", String.join(",", endpoints)));
        } catch (InvalidRequestException e) {
            throw new InvalidSettingException("loquet.endpoints", e.getMessage().replace("call tls(true)", "set loquet.ssl.enabled"), e);
        }
    }

    private static void setTls(ClientBuilder builder, LoquetProperties.Ssl ssl, ObjectProvider<SslBundles> bundles) {
        if (ssl.enabled() != null) {
            builder.tls(ssl.enabled());
        }
        if (ssl.bundle() != null && !Boolean.FALSE.equals(ssl.enabled())) {
            builder.sslContext(BundleContext.follow(bundles.getIfAvailable(), ssl.bundle()));
        }
    }

    private static LoquetClient build(ClientBuilder builder) {
        try {
            return builder.build();
        } catch (InvalidRequestException e) { // All properties have been checked, so only the variables and their files remain.
            throw new InvalidSettingException("LOQUET_* variables", e.getMessage(), e);
        }
    }

    private static Consumer<Event> combine(List<LoquetEventListener> listeners) {
        return event -> {
            RuntimeException failure = null;
            for (LoquetEventListener listener : listeners) {
                try {
                    listener.onEvent(event);
                } catch (RuntimeException e) {
                    failure = e;
                }
            }
            if (failure != null) {
                throw failure; // The client logs it, with a rate limit.
            }
        };
    }
}
