/** A lock provider for ShedLock 6 and 7. Start with {@link loquet.shedlock.LoquetLockProvider}. */
package loquet.shedlock;
