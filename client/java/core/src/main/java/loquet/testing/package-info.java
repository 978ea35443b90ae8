/** A test double for the unit tests of applications. See {@link loquet.testing.FakeServer}. */
package loquet.testing;
