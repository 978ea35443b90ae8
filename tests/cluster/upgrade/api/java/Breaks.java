import japicmp.cli.JApiCli;
import japicmp.exception.JApiCmpException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.Diagnostic;
import javax.tools.JavaCompiler;
import javax.tools.StandardJavaFileManager;
import javax.tools.ToolProvider;

/**
 * Compares two versions of each module with japicmp.
 *
 * <p>usage: java Breaks FRAMEWORKS_CLASSPATH OLD:NEW...     (see check.sh)
 */
final class Breaks {
    private final JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();
    private final StandardJavaFileManager files = compiler.getStandardFileManager(null, null, StandardCharsets.UTF_8);
    private final Map<String, List<String>> builtModules = new HashMap<>();
    private final String frameworks;

    private Breaks(String frameworks) {
        this.frameworks = frameworks;
    }

    public static void main(String[] arguments) throws IOException {
        Breaks breaks = new Breaks(arguments[0]);
        for (String pair : List.of(arguments).subList(1, arguments.length)) {
            Files.write(Path.of(pair), breaks.between(pair.split(":")[0], pair.split(":")[1]));
        }
    }

    private List<String> between(String old, String current) throws IOException {
        build(old);
        build(current);
        List<String> reports = new ArrayList<>();
        for (String module : builtModules.get(old)) {
            try {
                // With --only-incompatible, japicmp would ignore the changes that break only source code.
                new JApiCli().run(new String[] {"--old", jar(old, module), "--new", jar(current, module),
                    "--old-classpath", classpath(old), "--new-classpath", classpath(current), "--exclude", "loquet.internal",
                    "--error-on-binary-incompatibility", "--error-on-source-incompatibility"});
            } catch (JApiCmpException failure) {
                reports.addAll(List.of(failure.getMessage().split("(?<=[A-Z]{3}),"))); // MEMBER:KIND,MEMBER:KIND
            }
        }
        return reports.stream().distinct().toList();
    }

    /** Creates VERSION/MODULE.jar, once. */
    private void build(String version) throws IOException {
        if (builtModules.putIfAbsent(version, new ArrayList<>()) != null) {
            return;
        }
        Path source = Path.of("..", version, "source/client/java");
        for (var match = Pattern.compile("<module>(.*?)<").matcher(Files.readString(source.resolve("pom.xml"))); match.find();) {
            String module = match.group(1);
            String classes = version + "/" + module;
            List<String> errors = new ArrayList<>();
            boolean compiles = javac(source.resolve(module + "/src/main/java"), version, classes, errors).call();
            require(compiles, classes + " does not compile: " + errors);
            int status = java.util.spi.ToolProvider.findFirst("jar").orElseThrow()
                    .run(System.out, System.err, "cf0", jar(version, module), "-C", classes, ".");
            require(status == 0, "cannot pack " + classes);
            builtModules.get(version).add(module);
        }
    }

    private JavaCompiler.CompilationTask javac(Path folder, String version, String output, List<String> errors) throws IOException {
        try (Stream<Path> paths = Files.walk(folder)) {
            List<Path> sources = paths.filter(path -> path.toString().matches(".*(?<!-info)\\.java")).toList();
            List<String> options = List.of("-proc:none", "-cp", classpath(version), "-d", output);
            return compiler.getTask(null, files, report -> {
                if (report.getKind() == Diagnostic.Kind.ERROR) {
                    String file = report.getSource() == null ? "javac" : report.getSource().getName();
                    errors.add(file + ": " + report.getMessage(null).replaceAll("\\s+", " "));
                }
            }, options, null, files.getJavaFileObjectsFromPaths(sources));
        }
    }

    private String classpath(String version) {
        return builtModules.get(version).stream().map(module -> jar(version, module) + ":").collect(Collectors.joining()) + frameworks;
    }

    private static String jar(String version, String module) {
        return version + "/" + module + ".jar";
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalStateException(message);
        }
    }
}
