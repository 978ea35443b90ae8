/**
 * Lock registries for Spring Integration: {@link loquet.spring.LoquetLockRegistry} for version 7, and
 * {@link loquet.spring.LoquetLockRegistry6} for version 6.
 */
package loquet.spring;
