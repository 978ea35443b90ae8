/** The client of the Loquet distributed lock service, and a test double for it. */
module loquet.client {
    exports loquet;
    exports loquet.testing;
}
