package loquet;

import static loquet.Support.assertContains;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import loquet.internal.core.Terms;
import loquet.testing.FakeServer;
import org.json.JSONArray;
import org.json.JSONObject;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Tests the digest and validation of pools. */
class PoolOptionsTest {
    private static final LockOptions DEFAULTS = LockOptions.defaults();

    private static void assertInvalid(String message, Executable call) {
        assertContains(message, assertThrows(InvalidRequestException.class, call).getMessage());
    }

    @Test
    void digestsMatchTheGoldenVectors() throws IOException {
        JSONArray pools = new JSONObject(Files.readString(Support.ROOT.resolve("tests/unit/golden/requests_pools.json")))
                .getJSONArray("pools");
        assertFalse(pools.isEmpty());
        for (Object each : pools) {
            JSONObject vector = (JSONObject) each;
            List<String> items = vector.getJSONArray("items").toList().stream().map(String.class::cast).toList();
            Terms terms = (items.isEmpty() ? DEFAULTS.withPool(vector.getInt("limit")) : DEFAULTS.withPool(items)).terms(false);
            assertEquals(Long.parseUnsignedLong(vector.getString("pool"), 16), terms.pool().digest(), vector.getString("name"));
            assertEquals(vector.getInt("limit"), terms.limit(), vector.getString("name"));
        }
    }

    @Test
    void invalidPoolsAreExplained() {
        assertInvalid("size of a pool must be from 1 to 65535, not 0", () -> DEFAULTS.withPool(0));
        assertInvalid("not 65536", () -> DEFAULTS.withPool(65_536));
        assertInvalid("count must be from 1 to 64, not 0", () -> DEFAULTS.withCount(0));
        assertInvalid("number of items in a pool must be from 1 to 65535, not 0", () -> DEFAULTS.withPool(List.of()));
        assertInvalid("not 65536", () -> DEFAULTS.withPool(Collections.nCopies(65_536, "a")));
        assertInvalid("the item 'a' twice", () -> DEFAULTS.withPool(List.of("a", "b", "a")));
        for (String item : Arrays.asList("", "é".repeat(128), "b\r", "\u007f", "\u009f", "\ud800", null)) {
            assertInvalid("item at index 1 must be 1 to 255 bytes of UTF-8", () -> DEFAULTS.withPool(Arrays.asList("a", item)));
        }
    }

    @Test
    void aPoolSetsTheLimitInEitherOrder() {
        for (int limit : new int[] {1, 4, LockOptions.SHARED}) {
            assertInvalid("its size, 3: remove withLimit(" + limit + ")", () -> DEFAULTS.withLimit(limit).withPool(3));
            assertInvalid("its size, 3: remove withLimit(" + limit + ")", () -> DEFAULTS.withPool(3).withLimit(limit));
        }
        assertEquals(3, DEFAULTS.withPool(3).withLimit(3).terms(false).limit());
        assertEquals(4, DEFAULTS.withPool(3).withPool(4).terms(false).limit());
    }

    @Test
    void optionsKeepACopyOfTheirPool() {
        List<String> items = new ArrayList<>(List.of("a", "b"));
        LockOptions options = DEFAULTS.withPool(items).withWait(Duration.ZERO).withLease(Duration.ofSeconds(9)).withAutoRenew(false)
                .withValue("v").withMaxHold(Duration.ZERO);
        items.clear();
        assertEquals(List.of("a", "b"), options.terms(false).pool().items());
        assertContains("limit=2, pool=2 items,", options.toString());
    }

    @Test
    void aListThatChangesIsValidatedAsItIsUsed() {
        List<String> changing = new AbstractList<>() {
            private int reads;

            @Override
            public String get(int index) {
                return ++reads > 2 ? "a" : List.of("a", "b").get(index);
            }

            @Override
            public int size() {
                return 2;
            }
        };
        assertEquals(DEFAULTS.withPool(List.of("a", "b")).terms(false).pool(), DEFAULTS.withPool(changing).terms(false).pool());
    }

    @Test
    void aReservationKeepsTheOperatorsOwnName() {
        Holder holder = new Holder("reserved slot 2: fan (ann)", "ops", "", Optional.empty(), Duration.ZERO, 1, 1, 0);
        HolderDetails details = new HolderDetails(new KeyStatus(1, 0, Optional.of(holder)), List.of(2), List.of(), Optional.of("fan"));
        assertEquals("ops, who reserved slot 2: fan (ann)", details.toString());
    }

    @Test
    void invalidCallsAreRefused() {
        try (FakeServer server = FakeServer.start()) {
            LoquetClient client = server.client();
            assertInvalid("cannot be combined with several keys", () -> client.lockAll(List.of("a", "b"), DEFAULTS.withPool(2)));
            assertInvalid("a count needs a pool", () -> client.lock("k", DEFAULTS.withCount(1)));
            assertInvalid("the count 3 exceeds the size of the pool, 2", () -> client.lock("k", DEFAULTS.withCount(3).withPool(2)));
            assertInvalid("a token must not be 0", () -> client.check("k", 0));
            assertInvalid("a key must be", () -> client.checkAsync("", 1));
        }
    }
}
