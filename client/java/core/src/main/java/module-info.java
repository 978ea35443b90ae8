/** The client of the Loquet distributed lock service, and a test double for it. */
@SuppressWarnings("module") // The adapter is built after this module.
module loquet.client {
    exports loquet;
    exports loquet.testing;
    exports loquet.internal.bridge to loquet.shedlock;
}
