package loquet.internal.io;

import java.lang.System.Logger.Level;

/**
 * The logger "loquet", which also works while the JVM shuts down.
 *
 * <p>By default, a System.Logger writes to java.util.logging, whose shutdown hook removes all handlers while the application's hooks are
 * still closing clients. From then on, warnings and errors go to SLF4J if the application has it, and otherwise to standard error.
 */
final class Log {
    private static final String NAME = "loquet";

    private final System.Logger logger = System.getLogger(NAME);

    boolean isLoggable(Level level) {
        return logger.isLoggable(level);
    }

    /** {@code error} may be null. */
    void write(Level level, String message, Throwable error) {
        if (level.getSeverity() < Level.WARNING.getSeverity() || !usesJavaUtilLogging() || !isShuttingDown()) {
            logger.log(level, message, error);
        } else if (!writeToSlf4j(level, message, error)) {
            System.err.println(level + " " + NAME + ": " + message + (error == null ? "" : ": " + error));
        }
    }

    private boolean usesJavaUtilLogging() {
        return "java.logging".equals(logger.getClass().getModule().getName());
    }

    private static boolean isShuttingDown() {
        try {
            Runtime.getRuntime().removeShutdownHook(Thread.currentThread()); // This is a registered hook only during a shutdown.
            return false;
        } catch (IllegalStateException e) {
            return true;
        }
    }

    /** Returns false if SLF4J is missing, or has no backend that would outlast java.util.logging. */
    private static boolean writeToSlf4j(Level level, String message, Throwable error) {
        try {
            Object target = Class.forName("org.slf4j.LoggerFactory").getMethod("getLogger", String.class).invoke(null, NAME);
            if (target.getClass().getSimpleName().matches("NOPLogger|JDK14LoggerAdapter")) {
                return false;
            }
            Class.forName("org.slf4j.Logger").getMethod(level == Level.ERROR ? "error" : "warn", String.class, Throwable.class)
                    .invoke(target, message, error);
            return true;
        } catch (ReflectiveOperationException | LinkageError e) {
            return false;
        }
    }
}
