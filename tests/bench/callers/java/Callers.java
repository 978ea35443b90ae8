import java.time.Duration;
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
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Times calls through Loquet's library or Redisson. See ../../call_timer.py for the protocol. The arguments are "loquet" or
 * "redis", and an address. The class path selects Loquet's release.
 */
public final class Callers {
    private interface Call {
        void on(List<String> keys) throws InterruptedException;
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

    private static Map<String, Call> loquetCalls(String address) {
        LoquetClient client = LoquetClient.builder().endpoints(address).build();
        return Map.of(
            "lock", keys -> client.lock(keys.get(0)).close(),
            "contended", keys -> client.lock(keys.get(0), LockOptions.defaults().withWait(Duration.ofSeconds(30))).close(),
            "set", keys -> client.lockAll(keys, LockOptions.defaults()).close(),
            "scheduled", keys -> {
                ScheduleOptions options = ScheduleOptions.defaults().withAt("any").withWait(Duration.ofSeconds(30));
                if (!client.scheduled(keys.get(0), Duration.ofSeconds(1), options, run -> { })) {
                    throw new IllegalStateException("the job was skipped");
                }
            });
    }

    private static Map<String, Call> redisCalls(String address) {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://" + address);
        RedissonClient client = Redisson.create(config);
        return Map.of(
            "lock", keys -> takeAndRelease(client.getLock(keys.get(0))),
            "set", keys -> takeAndRelease(client.getMultiLock(keys.stream().map(client::getLock).toArray(RLock[]::new))));
    }

    private static void takeAndRelease(RLock lock) {
        lock.lock();
        lock.unlock();
    }

    private static void serve(Map<String, Call> calls) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        for (Scanner input = new Scanner(System.in); input.hasNext();) {
            Timing timing = new Timing(input.next(), input.nextInt(), input.nextInt(), input.nextInt(),
                Double.parseDouble(input.next()), input.nextInt(), input.next(), System.nanoTime());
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
