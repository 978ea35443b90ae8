import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import loquet.LockOptions;
import loquet.LoquetClient;
import loquet.ScheduleOptions;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockingTaskExecutor;
import net.javacrumbs.shedlock.provider.redis.jedis4.JedisLockProvider;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import redis.clients.jedis.JedisPool;

/**
 * Times calls through Loquet's library, or Redisson and ShedLock. See ../../call_timer.py for the protocol. The arguments are
 * "loquet" or "redis", and an address. The class path selects Loquet's release.
 */
public final class Callers {
    private static final Duration WAIT = Duration.ofSeconds(30);
    private static final List<Object> KEPT = new ArrayList<>();

    private interface Call {
        void on(List<String> keys) throws InterruptedException;
    }

    private interface Scheduler {
        boolean runsJob(String key, Duration oncePer) throws InterruptedException;
    }

    private record Timing(String name, int keys, int callers, int spinners, double seconds, int most, String prefix, long began) {
        double elapsed() {
            return (System.nanoTime() - began) / 1e9;
        }

        int repeat(Call call, int caller) throws InterruptedException {
            int owner = name.equals("contended") ? 0 : caller;
            List<String> own = IntStream.range(0, keys).mapToObj(i -> prefix + owner + "/" + i).toList();
            int count = 0;
            for (int n = caller; n < most && (count == 0 || elapsed() < seconds); n += callers) {
                call.on(name.equals("scheduled") ? List.of(prefix + n) : own);
                count++;
            }
            return count;
        }
    }

    private static Map<String, Call> withScheduling(Map<String, Call> locks, Scheduler scheduler) {
        Map<String, Call> calls = new HashMap<>(locks);
        calls.put("scheduled", keys -> {
            if (!scheduler.runsJob(keys.get(0), Duration.ofSeconds(1))) {
                throw new IllegalStateException("the job was skipped");
            }
        });
        calls.put("skip", keys -> {
            if (scheduler.runsJob(keys.get(0), Duration.ofDays(1)) && scheduler.runsJob(keys.get(0), Duration.ofDays(1))) {
                throw new IllegalStateException("the job ran twice");
            }
        });
        return calls;
    }

    private static Map<String, Call> loquetCalls(String address) {
        LoquetClient client = LoquetClient.builder().endpoints(address).build();
        Call wait = keys -> client.lock(keys.get(0), LockOptions.defaults().withWait(WAIT)).close();
        String at = System.getenv("CALLERS_AT");
        ScheduleOptions options = (at.isEmpty() ? ScheduleOptions.defaults() : ScheduleOptions.defaults().withAt(at)).withWait(WAIT);
        Map<String, Call> locks = Map.of(
            "lock", keys -> client.lock(keys.get(0)).close(),
            "wait", wait,
            "contended", wait,
            "set", keys -> client.lockAll(keys, LockOptions.defaults()).close());
        return withScheduling(locks, (key, oncePer) -> client.scheduled(key, oncePer, options, run -> { }));
    }

    private static Scheduler shedLock(String address) {
        JedisPool pool = new JedisPool("redis://" + address);
        pool.setMaxTotal(64); // The default is eight connections, for which 64 callers would queue.
        pool.setMaxIdle(64);
        LockingTaskExecutor executor = new DefaultLockingTaskExecutor(new JedisLockProvider(pool));
        return (key, oncePer) -> {
            AtomicBoolean hasRun = new AtomicBoolean();
            Runnable job = () -> hasRun.set(true);
            executor.executeWithLock(job, new LockConfiguration(Instant.now(), key, oncePer.plus(WAIT), oncePer));
            return hasRun.get();
        };
    }

    private static Map<String, Call> redisCalls(String address) {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://" + address);
        RedissonClient client = Redisson.create(config);
        Map<String, Call> locks = Map.of(
            "lock", keys -> takeAndRelease(client.getLock(keys.get(0))),
            "set", keys -> takeAndRelease(client.getMultiLock(keys.stream().map(client::getLock).toArray(RLock[]::new))));
        return withScheduling(locks, shedLock(address));
    }

    private static void takeAndRelease(RLock lock) {
        lock.lock();
        lock.unlock();
    }

    private static void age(int objects) {
        System.gc();
        Object[] recent = new Object[10];
        for (int n = 0; n < objects; n++) {
            recent[n % 10] = Map.of("id", n, "tags", List.of(Integer.toString(n)));
            if (n % 10 == 0) {
                KEPT.add(recent[0]);
            }
        }
        System.gc();
    }

    private static void serve(Map<String, Call> calls) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        for (Scanner input = new Scanner(System.in); input.hasNext();) {
            Timing timing = new Timing(input.next(), input.nextInt(), input.nextInt(), input.nextInt(),
                Double.parseDouble(input.next()), input.nextInt(), input.next(), System.nanoTime());
            if (timing.name().equals("age")) {
                age(timing.most());
                System.out.println("0 0");
                continue;
            }
            AtomicBoolean isOver = new AtomicBoolean();
            for (int i = 0; i < timing.spinners(); i++) {
                threads.execute(() -> {
                    while (!isOver.get()) { }
                });
            }
            Call call = calls.get(timing.name());
            int count = 0;
            for (Future<Integer> each : threads.invokeAll(
                    IntStream.range(0, timing.callers()).<Callable<Integer>>mapToObj(i -> () -> timing.repeat(call, i)).toList())) {
                count += each.get();
            }
            isOver.set(true);
            System.out.println(count + " " + timing.elapsed());
        }
    }

    public static void main(String[] arguments) {
        try {
            serve(arguments[0].equals("loquet") ? loquetCalls(arguments[1]) : redisCalls(arguments[1]));
            System.exit(0);
        } catch (Exception | LinkageError error) {
            error.printStackTrace();
            System.exit(1); // The libraries' threads would keep the process alive.
        }
    }
}
