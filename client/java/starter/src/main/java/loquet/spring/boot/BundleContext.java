package loquet.spring.boot;

import java.security.SecureRandom;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLContextSpi;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLServerSocketFactory;
import javax.net.ssl.SSLSessionContext;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.ssl.NoSuchSslBundleException;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.boot.ssl.SslOptions;
import org.springframework.core.NestedExceptionUtils;

/** An SSLContext whose new connections use the latest usable version of an SSL bundle. Existing connections and locks are unaffected. */
final class BundleContext extends SSLContextSpi {
    private static final Log LOG = LogFactory.getLog(BundleContext.class);
    private static final String PROPERTY = "loquet.ssl.bundle";

    private record Version(SSLContext context, SslOptions options) {
        /** Bundles read their files lazily, and only an engine checks their options, so this provokes both kinds of errors. */
        static Version load(SslBundle bundle) {
            Version version = new Version(bundle.createSslContext(), bundle.getOptions());
            version.restrict(version.context.createSSLEngine());
            return version;
        }

        SSLEngine restrict(SSLEngine engine) {
            String[] ciphers = options.getCiphers();
            String[] protocols = options.getEnabledProtocols();
            engine.setUseClientMode(true); // A later change of mode would be free to reset the lists.
            if (ciphers != null) {
                engine.setEnabledCipherSuites(ciphers);
            }
            if (protocols != null) {
                engine.setEnabledProtocols(protocols);
            }
            return engine;
        }
    }

    private volatile Version current;

    private BundleContext(Version first) {
        current = first;
    }

    /** {@code bundles} is null if the application has excluded Spring Boot's SSL support. */
    static SSLContext follow(SslBundles bundles, String name) {
        BundleContext spi = new BundleContext(loadFirst(bundles, name));
        bundles.addBundleUpdateHandler(name, bundle -> spi.update(name, bundle));
        return new SSLContext(spi, spi.current.context.getProvider(), spi.current.context.getProtocol()) { };
    }

    private static Version loadFirst(SslBundles bundles, String name) {
        if (bundles == null) {
            throw new InvalidSettingException(PROPERTY, "the application has no SslBundles bean; do not exclude SslAutoConfiguration");
        }
        if (Settings.isPemText(name)) {
            throw new InvalidSettingException(PROPERTY, "it must be the name of a bundle, not the content of a file");
        }
        try {
            return Version.load(bundles.getBundle(name));
        } catch (NoSuchSslBundleException e) {
            List<String> names = bundles.getBundleNames();
            throw new InvalidSettingException(PROPERTY, "there is no bundle '" + name + "' under spring.ssl.bundle"
                    + (names.isEmpty() ? "" : "; the bundles are " + String.join(", ", names)), e);
        } catch (RuntimeException e) {
            throw new InvalidSettingException(PROPERTY, describe(name, e), showsPemText(e) ? null : e);
        }
    }

    private void update(String name, SslBundle bundle) {
        try {
            current = Version.load(bundle);
            LOG.info("new connections to Loquet use the updated SSL bundle '" + name + "'");
        } catch (RuntimeException e) {
            LOG.warn(describe(name, e) + "; connections to Loquet keep using its previous version");
        }
    }

    private static String describe(String name, RuntimeException error) {
        if (showsPemText(error)) {
            return "cannot use the SSL bundle '" + name + "': one of its settings is neither the path of a file nor valid PEM text";
        }
        Throwable cause = NestedExceptionUtils.getMostSpecificCause(error);
        return "cannot use the SSL bundle '" + name + "': " + error.getMessage() + (cause == error ? "" : " (" + cause + ")");
    }

    /** Spring Boot takes what it does not recognize as PEM text for a path, and quotes that in its errors. */
    private static boolean showsPemText(Throwable error) {
        return Stream.iterate(error, Objects::nonNull, Throwable::getCause).anyMatch(each -> Settings.isPemText(each.toString()));
    }

    @Override
    protected SSLEngine engineCreateSSLEngine(String host, int port) {
        Version version = current;
        return version.restrict(version.context.createSSLEngine(host, port));
    }

    @Override
    protected SSLEngine engineCreateSSLEngine() {
        return engineCreateSSLEngine(null, -1);
    }

    @Override
    protected void engineInit(KeyManager[] keys, TrustManager[] trust, SecureRandom random) {
        throw new UnsupportedOperationException("the SSL bundle initializes this context");
    }

    @Override
    protected SSLSocketFactory engineGetSocketFactory() {
        return current.context.getSocketFactory();
    }

    @Override
    protected SSLServerSocketFactory engineGetServerSocketFactory() {
        return current.context.getServerSocketFactory();
    }

    @Override
    protected SSLSessionContext engineGetServerSessionContext() {
        return current.context.getServerSessionContext();
    }

    @Override
    protected SSLSessionContext engineGetClientSessionContext() {
        return current.context.getClientSessionContext();
    }
}
