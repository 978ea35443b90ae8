package loquet;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertLinesMatch;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Builds the examples of docs/programs/java.md and Features.java as a separate modular Maven project, with the installed jar. */
class ManualIT {
    private static final String VERSION = System.getProperty("loquet.version");
    private static final String REPOSITORY = System.getProperty("loquet.repository");
    private static final String JAR = REPOSITORY + "/loquet/loquet-client/" + VERSION + "/loquet-client-" + VERSION;
    private static final List<String> OUTPUT = List.of("working with token \\d+", "locked [accounts/a, accounts/b]",
            "reporting with token \\d+", "exported with token \\d+", "training on gpu0", "still held: true",
            "leading with token \\d+", "the leader is at db-1.example:5432", "acquired: false", "held: false",
            "working with token \\d+", "cleaning up", "another deployment is running", "importing batch 0", "importing batch 1",
            "importing batch 2", "leading with token \\d+", "syncing");
    private static final String POM = """
            <project>
              <modelVersion>4.0.0</modelVersion>
              <groupId>example</groupId><artifactId>example</artifactId><version>1</version>
              <properties><loquet.version>%s</loquet.version><maven.compiler.release>17</maven.compiler.release></properties>
              <dependencies>%s</dependencies>
              <build><plugins><plugin><artifactId>maven-compiler-plugin</artifactId><version>3.14.0</version></plugin></plugins></build>
            </project>
            """;
    private static final String SNIPPETS = """
            package example;
            import java.time.Duration; import java.util.Optional; import loquet.*; import loquet.testing.FakeServer;
            public class Snippets { public static void main(String[] args) throws Exception {
                Orders.main(args);
                Features.main(args);
                try (LoquetClient client = LoquetClient.create(); LoquetLock held = client.lock("deploy")) { %s }
            } }
            """;
    /** The page describes this option without code. */
    private static final String MAX_HOLD = """
            try (LoquetLock lock = client.lock("sync", LockOptions.defaults().withMaxHold(Duration.ofMinutes(10)))) {
                lock.check();
                System.out.println("syncing");
            }
            """;

    @TempDir
    private Path project;

    /** Returns the page's code blocks in a language, without those for Spring Boot, which have their own tests. */
    private static List<String> blocks(String language) throws IOException {
        String page = Files.readString(Support.ROOT.resolve("docs/programs/java.md")).split("\n## Spring Boot\n")[0];
        return Pattern.compile("(?s)```" + language + "\n(.*?)```").matcher(page).results().map(match -> match.group(1)).toList();
    }

    @Test
    void theExamplesRunFromTheInstalledJar() throws Exception {
        Path sources = Files.createDirectories(project.resolve("src/main/java/example"));
        Files.writeString(project.resolve("pom.xml"), POM.formatted(VERSION, blocks("xml").get(0)));
        Files.writeString(sources.resolveSibling("module-info.java"), "module example { requires loquet.client; }");
        String program = blocks("java").stream().filter(text -> text.startsWith("import ")).findFirst().orElseThrow();
        Files.writeString(sources.resolve("Orders.java"), "package example;\n" + program);
        Files.writeString(sources.resolve("Features.java"),
                "package example;\n" + Files.readString(Support.ROOT.resolve("client/java/examples/Features.java")));
        List<String> statements = blocks("java").stream().filter(text -> !text.equals(program)).toList();
        Files.writeString(sources.resolve("Snippets.java"), SNIPPETS.formatted(String.join("", statements) + MAX_HOLD));
        Support.run(project, Map.of("MAVEN_OPTS", "-XX:TieredStopAtLevel=1"),
                "mvn", "--batch-mode", "--offline", "--quiet", "-Dmaven.repo.local=" + REPOSITORY, "compiler:compile");
        try (RealServer server = new RealServer()) {
            String output = Support.run(project, Map.of("LOQUET_ENDPOINTS", server.endpoint()), Support.JAVA, "-XX:TieredStopAtLevel=1",
                    "-ea", "-Djava.util.logging.config.file=/dev/null",
                    "-p", "target/classes:" + JAR + ".jar", "-m", "example/example.Snippets");
            assertLinesMatch(OUTPUT, output.lines().toList());
        }
    }

    @Test
    void theInstalledLibraryIsCompleteAndHasTheProjectsVersion() throws IOException {
        assertTrue(Files.exists(Path.of(JAR + "-sources.jar")) && Files.exists(Path.of(JAR + "-javadoc.jar")));
        assertEquals(-1, Files.readString(Path.of(JAR + ".pom")).indexOf("<dependency>"));
        Support.assertContains("project(loquet VERSION " + VERSION + " ", Files.readString(Support.ROOT.resolve("CMakeLists.txt")));
    }
}
