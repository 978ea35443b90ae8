/* Checks the libraft that the build links. Revisions with the same version number behave
 * differently, so the probe runs a scratch node in memory and watches what it does. */
#ifndef LQ_LIBRAFT_PROBE_H
#define LQ_LIBRAFT_PROBE_H

/* Returns NULL if libraft has the struct layout and the behavior that the engine relies on.
 * Otherwise returns a static text that completes the sentence "libraft ...". */
const char *lq_libraft_probe(void);

#endif
