package loquet.internal.core;

/**
 * Warns once if the client needs a server and has never reached a ready one (the "say why there is no server" rule). A call that waits
 * without a limit would otherwise hide a mistake in the configuration.
 */
final class FirstContact {
    private final Core core;
    private final Router router;
    private final Timer timer = new Timer(this::review);
    private boolean over;

    FirstContact(Core core, Router router) {
        this.core = core;
        this.router = router;
    }

    /** Reports that a request needs a connection. */
    void expect() {
        if (!over && !timer.isSet()) {
            core.scheduler.set(timer, core.scheduler.now + Limits.FIRST_CONTACT_TIMEOUT);
        }
    }

    /** Reports that a server is ready, or that there is nothing to warn about for another reason. */
    void end() {
        over = true;
        core.scheduler.cancel(timer);
    }

    /** Warns now if every address has failed. */
    void warnIfAllFailed() {
        if (!over && router.servers.rotation.stream().allMatch(server -> server.failure != null)) {
            warn();
        }
    }

    private void review() {
        // If the caller gave up before every address was tried, nothing suggests a mistake.
        if (!router.queue.isEmpty() || router.servers.rotation.stream().allMatch(Server::wasTried)) {
            warn();
        }
    }

    private void warn() {
        end();
        StringBuilder text = new StringBuilder(router.servers.explain().text());
        router.servers.rotation.stream().filter(server -> !server.wasTried()).map(server -> server.endpoint).distinct()
                .forEach(endpoint -> text.append("; ").append(endpoint).append(" has not been tried yet"));
        core.config.warnings().accept("the client has never reached a ready server; check its endpoints and TLS settings: ",
                text.toString());
    }
}
