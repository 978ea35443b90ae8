package loquet.internal.wire;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import loquet.Support;
import org.json.JSONObject;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the codec against the golden vectors, and against damaged copies of them. */
class CodecTest {
    private static final HexFormat HEX = HexFormat.of();
    private static final List<String> WIRE_ORDER = List.of(("failed reason number code level ready wait_ms lease_ms mode kind "
            + "id instance revision index holders limit waiters held token owner is_held left slot claim attempt "
            + "pool nonce count has_list reservations").split(" "));

    /** The opcodes in the vectors that the library neither sends nor receives. */
    private static final Map<Codec, String> UNUSED = Map.of(Codec.REQUESTS, "AKSVW", Codec.RESPONSES, "GW");

    private static JSONObject load(String name) throws IOException {
        return new JSONObject(Files.readString(Support.ROOT.resolve("tests/unit/golden/" + name + ".json")));
    }

    private static Map<String, JSONObject> vectors(Codec codec, JSONObject file) {
        Map<String, JSONObject> vectors = new LinkedHashMap<>();
        file.getJSONArray("vectors").forEach(each -> vectors.put(((JSONObject) each).getString("name"), (JSONObject) each));
        vectors.values().removeIf(each -> UNUSED.get(codec).chars()
                .anyMatch(op -> each.getString("hex").startsWith(HEX.toHexDigits((byte) op))));
        assertTrue(vectors.size() > 3);
        return vectors;
    }

    private static LongStream numbers(JSONObject json, String name) {
        if (json.get(name) instanceof String text) {
            return name.equals("failed") ? LongStream.of(text.charAt(0))
                    : Stream.of(text.split("(?<=\\G.{16})")).mapToLong(hex -> Long.parseUnsignedLong(hex, 16));
        }
        return LongStream.of(json.getLong(name));
    }

    private static Frame frameOf(JSONObject json) {
        long[] fields = WIRE_ORDER.stream().filter(json::has).flatMapToLong(name -> numbers(json, name)).toArray();
        char op = json.getString("op").charAt(0);
        byte[] value = json.has("slots") ? assignmentOf(json).encode(op) : HEX.parseHex(json.optString("value"));
        String text = op == 'M' ? json.getString("text") : json.optString(op == 'n' ? "previous" : "list", json.optString("reservation"));
        return Frame.of(op, json.optString("key", json.optString("text")), fields).with(json.optString("name"), value).withText(text);
    }

    private static Assignment assignmentOf(JSONObject json) {
        return new Assignment(json.getJSONArray("slots").toList().stream().map(Integer.class::cast).toList(),
                json.has("items") ? json.getJSONArray("items").toList().stream().map(String.class::cast).toList() : List.of());
    }

    private static String describe(Frame frame) {
        return List.of(frame.op(), Arrays.toString(frame.fields()), frame.key(), frame.name(), frame.text(), HEX.formatHex(frame.value()))
                .toString();
    }

    private static String encode(Codec codec, Frame frame) {
        ByteBuffer output = codec.encode(frame, ByteBuffer.allocate(0));
        return HEX.formatHex(output.array(), 0, output.position());
    }

    /** Returns what the accessors give for a field of a vector, or null if the field has none. */
    private static LongStream access(Codec codec, Frame frame, String name) {
        return switch (name) {
            case "kind", "reservations" -> null;
            case "claim" -> LongStream.of(frame.claimHigh(), frame.claimLow());
            default -> LongStream.of(switch (name) {
                case "owner", "id", "nonce", "number" -> numberOf(codec, frame);
                case "index" -> codec == Codec.REQUESTS ? frame.requestNumber() : frame.holderIndex();
                case "token" -> frame.token();
                case "limit" -> frame.limit();
                case "slot" -> frame.slot();
                case "failed" -> frame.failedOp();
                case "reason" -> frame.reason();
                case "code" -> frame.errorCode();
                case "level" -> frame.level();
                case "ready" -> frame.readiness();
                case "instance" -> frame.instance();
                case "revision" -> frame.revision();
                case "holders" -> frame.holders();
                case "waiters" -> frame.waiters();
                case "held" -> frame.heldMs();
                case "left" -> frame.leftMs();
                case "is_held" -> frame.isHeld() ? 1 : 0;
                case "wait_ms" -> frame.waitMs();
                case "lease_ms" -> frame.leaseMs();
                case "attempt" -> frame.attempt();
                case "pool" -> frame.poolDigest();
                case "count" -> frame.count();
                case "has_list" -> frame.hasList() ? 1 : 0;
                case "mode" -> frame.watchMode();
                default -> throw new AssertionError(name);
            });
        };
    }

    private static long numberOf(Codec codec, Frame frame) {
        return codec == Codec.REQUESTS ? frame.requestNumber() : frame.number();
    }

    private static void checkAccessors(Codec codec, Frame frame, JSONObject json) {
        for (String name : WIRE_ORDER) {
            boolean isRead = frame.op() != 'n' || name.equals("owner"); // The test double refuses links.
            LongStream actual = json.has(name) && isRead ? access(codec, frame, name) : null;
            if (actual != null) {
                assertEquals(numbers(json, name).boxed().toList(), actual.boxed().toList(), name + " of " + json);
            }
        }
        Stream.of("owner", "token", "index").filter(json::has).findFirst()
                .ifPresent(name -> assertEquals(numbers(json, name).sum(), numberOf(codec, frame), "the number of " + json));
    }

    /** Checks a stream of vectors, whole and cut at every byte. */
    private static void check(Codec codec, List<JSONObject> stream) throws ProtocolException {
        ByteBuffer input = ByteBuffer.wrap(HEX.parseHex(stream.stream().map(each -> each.getString("hex")).collect(Collectors.joining())));
        for (JSONObject vector : stream) {
            String name = vector.getString("name");
            if (vector.has("error")) {
                assertThrows(ProtocolException.class, () -> codec.decode(input), name);
                return;
            }
            if (vector.has("more")) {
                assertNull(codec.decode(input), name);
                return;
            }
            int end = input.position() + vector.getString("hex").length() / 2;
            for (int cut = input.position(); cut < end; cut++) {
                assertNull(codec.decode(input.duplicate().limit(cut)), name);
            }
            Frame expected = frameOf(vector.getJSONObject("frame"));
            Frame decoded = codec.decode(input);
            assertEquals(describe(expected), describe(decoded), name);
            checkAccessors(codec, decoded, vector.getJSONObject("frame"));
            if (vector.getJSONObject("frame").has("slots")) {
                assertEquals(assignmentOf(vector.getJSONObject("frame")), Assignment.of(expected), name);
            }
            assertEquals(end, input.position(), name);
            assertEquals(vector.getString("hex"), encode(codec, expected), name);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "_probe", "_shared", "_level_3", "_watch", "_claims", "_pools", "_lists", "_links"})
    void requests(String suffix) throws IOException {
        for (JSONObject vector : vectors(Codec.REQUESTS, load("requests" + suffix)).values()) {
            if (vector.has("frame")) {
                check(Codec.REQUESTS, List.of(vector));
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "_probe", "_shared", "_level_3", "_watch", "_claims", "_pools", "_lists", "_links"})
    void responses(String suffix) throws IOException {
        JSONObject file = load("answers" + suffix);
        Map<String, JSONObject> vectors = vectors(Codec.RESPONSES, file);
        for (JSONObject vector : vectors.values()) {
            check(Codec.RESPONSES, List.of(vector));
        }
        for (Object stream : file.getJSONArray("streams")) {
            List<Object> names = ((JSONObject) stream).getJSONArray("of").toList();
            check(Codec.RESPONSES, names.stream().filter(vectors::containsKey).map(vectors::get).toList());
        }
    }

    @Test
    void heldIsNotInferredFromTheTimeLeft() { // In the golden vectors, they are 0 together.
        assertTrue(Frame.of('H', "key", 0, 1, 0, 0).isHeld());
    }

    @Test
    void anHttpResponseIsNoCheck() {
        ByteBuffer input = ByteBuffer.wrap("HTTP/1.1 400 Bad Request\r\n".getBytes(UTF_8));
        assertThrows(ProtocolException.class, () -> Codec.RESPONSES.decode(input));
    }

    @Test
    void damagedResponsesAreRejectedOrSurviveARoundTrip() throws IOException {
        Random random = Support.random();
        List<byte[]> samples = new ArrayList<>();
        Stream.of(load("answers"), load("answers_shared"), load("answers_watch"), load("answers_claims"), load("answers_pools"),
                load("answers_lists")).map(file -> vectors(Codec.RESPONSES, file))
                .forEach(file -> file.values().forEach(each -> samples.add(HEX.parseHex(each.getString("hex") + "0a"))));
        int rejected = 0;
        for (int round = 0; round < 20_000; round++) {
            byte[] data = samples.get(random.nextInt(samples.size())).clone();
            data[random.nextInt(Math.min(data.length, 64))] = (byte) random.nextInt();
            ByteBuffer input = ByteBuffer.wrap(data);
            try {
                Frame frame = Codec.RESPONSES.decode(input);
                assertEquals(HEX.formatHex(data, 0, input.position()), frame == null ? "" : encode(Codec.RESPONSES, frame));
            } catch (ProtocolException e) {
                rejected++;
            }
        }
        assertTrue(rejected > 1000 && rejected < 19_000, "rejected " + rejected);
    }
}
