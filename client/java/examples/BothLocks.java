import java.util.Optional;
import javax.sql.DataSource;
import loquet.LoquetClient;
import loquet.shedlock.LoquetLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/**
 * Takes each ShedLock lock both in Loquet and in the old store, while an application moves to Loquet.
 *
 * <p>For the first deployment, add the starter, and replace your provider bean with this one. Create {@code old} exactly as you did before.
 * These locks cannot be extended. If you use KeepAliveLockProvider or LockExtender, let lockAtMostFor cover the whole job instead during
 * this stage.
 *
 * <p>For the second deployment, delete this class, and keep the prefix. The starter then defines the provider. Drop ShedLock's table once
 * you no longer need to roll back.
 */
@Configuration
class BothLocks {
    @Bean
    LockProvider lockProvider(LoquetClient client, DataSource source, @Value("${loquet.shedlock.prefix:shedlock/}") String prefix) {
        LockProvider old = new JdbcTemplateLockProvider(source);
        return new LoquetLockProvider(client, prefix) {
            @Override
            public Optional<SimpleLock> lock(LockConfiguration job) {
                return super.lock(job).flatMap(first -> {
                    Optional<SimpleLock> second = Optional.empty();
                    try {
                        second = old.lock(job);
                    } finally {
                        if (second.isEmpty()) {
                            first.unlock();
                        }
                    }
                    return second.map(held -> () -> {
                        try {
                            held.unlock();
                        } finally {
                            first.unlock();
                        }
                    });
                });
            }
        };
    }
}
