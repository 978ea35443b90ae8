package example;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.integration.dsl.IntegrationFlow;
import org.springframework.integration.jdbc.lock.DefaultLockRepository;
import org.springframework.integration.jdbc.lock.JdbcLockRegistry;
import org.springframework.integration.support.MessageBuilder;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.messaging.MessageChannel;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.stereotype.Component;

/** Runs each input line "TAG JOB SECONDS" in its scheduler. It prints "> TAG began" if the job runs, and always "> TAG over". */
@SpringBootApplication
@EnableScheduling
@EnableSchedulerLock(defaultLockAtMostFor = "1h")
public class Application {
    public static void main(String[] args) {
        ApplicationContext context = SpringApplication.run(Application.class, args);
        System.out.println("> application began");
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words ->
                context.getBean(TaskScheduler.class).schedule(() -> run(context, words), Instant.now()));
    }

    private static void run(ApplicationContext context, String[] words) {
        Runnable work = () -> {
            System.out.println("> " + words[0] + " began");
            try {
                Thread.sleep(1000 * Long.parseLong(words[2]));
            } catch (InterruptedException e) {
                System.out.println("> " + words[0] + " interrupted");
            }
        };
        try {
            Object jobs = words[1].startsWith("manual.") ? context.getBean("manual") : context.getBean(Jobs.class);
            jobs.getClass().getMethod(words[1].replace("manual.", ""), Runnable.class).invoke(jobs, work);
        } catch (ReflectiveOperationException e) {
            e.printStackTrace();
        }
        System.out.println("> " + words[0] + " over");
    }

    /** Runs the work in a message when its incomplete group times out. */
    @Bean
    IntegrationFlow aggregator(LockRegistry registry) {
        return IntegrationFlow.from("parts")
                .aggregate(groups -> groups.lockRegistry(registry).groupTimeout(3000).sendPartialResultOnExpiry(true))
                .handle(group -> ((Runnable) ((List<?>) group.getPayload()).get(0)).run()).get();
    }

    @Bean
    @Profile("leader")
    LockRegistryLeaderInitiator initiator(LockRegistry registry) {
        return new LockRegistryLeaderInitiator(registry);
    }

    @Bean
    @Profile("jdbc")
    JdbcTemplateLockProvider provider(DataSource source) {
        return new JdbcTemplateLockProvider(source);
    }

    @Bean
    @Profile("jdbc")
    DefaultLockRepository repository(DataSource source) {
        return new DefaultLockRepository(source);
    }

    @Bean
    @Profile("jdbc")
    JdbcLockRegistry registry(DefaultLockRepository repository) {
        return new JdbcLockRegistry(repository);
    }

    @Component
    public static class Jobs {
        private final ApplicationContext context;

        Jobs(ApplicationContext context) {
            this.context = context;
        }

        @SchedulerLock(name = "first")
        public void first(Runnable work) {
            work.run();
        }

        @SchedulerLock(name = "second")
        public void second(Runnable work) {
            work.run();
        }

        @SchedulerLock(name = "daily", lockAtMostFor = "23h", lockAtLeastFor = "23h")
        public void daily(Runnable work) {
            work.run();
        }

        /** Servers would round this lease up, beyond a period of 15 minutes. */
        @SchedulerLock(name = "quarterly", lockAtLeastFor = "895s")
        public void quarterly(Runnable work) {
            work.run();
        }

        @SchedulerLock(name = "paced", lockAtLeastFor = "2m")
        public void paced(Runnable work) {
            work.run();
        }

        /** Does not end when a shutdown interrupts it. */
        @SchedulerLock(name = "stubborn")
        public void stubborn(Runnable work) {
            work.run();
            new Semaphore(0).acquireUninterruptibly();
        }

        /** Runs ten jobs with the manual's durations, and ten whose lockAtLeastFor equals their lockAtMostFor. */
        public void reports(Runnable work) {
            var executor = new DefaultLockingTaskExecutor(context.getBean(ExtensibleLockProvider.class));
            for (int i = 0; i < 20; i++) {
                executor.executeWithLock(work, new LockConfiguration(Instant.now(), "report-" + System.nanoTime(),
                        Duration.ofMinutes(i < 10 ? 10 : 1), Duration.ofMinutes(i < 10 ? 5 : 1)));
            }
        }

        public void aggregated(Runnable work) {
            context.getBean("parts", MessageChannel.class)
                    .send(MessageBuilder.withPayload(work).setCorrelationId("order").setSequenceNumber(1).setSequenceSize(2).build());
        }

        public void tried(Runnable work) {
            Lock lock = context.getBean(LockRegistry.class).obtain("tried");
            if (lock.tryLock()) {
                work.run();
                lock.unlock();
            }
        }

        public void keptAlive(Runnable work) {
            new KeepAliveLockProvider(context.getBean(ExtensibleLockProvider.class), Executors.newSingleThreadScheduledExecutor())
                    .lock(new LockConfiguration(Instant.now(), "kept", Duration.ofSeconds(30), Duration.ZERO)).ifPresent(lock -> {
                        work.run();
                        lock.unlock();
                    });
        }

        public void registered(Runnable work) throws InterruptedException {
            Lock lock = context.getBean(LockRegistry.class).obtain("account");
            if (lock.tryLock(30, TimeUnit.SECONDS)) {
                work.run();
                lock.unlock();
            }
        }

        public void ifLeader(Runnable work) {
            if (context.getBean(LockRegistryLeaderInitiator.class).getContext().isLeader()) {
                work.run();
            }
        }
    }
}
