/** Auto-configuration for Spring Boot 3 and 4. {@link loquet.spring.boot.LoquetProperties} lists the settings. */
package loquet.spring.boot;
