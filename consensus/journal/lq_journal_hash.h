/* XXH3 for the journal's checksums, which cover every byte of the log on every node. Some builds of
 * libxxhash can select the CPU's widest vector instructions at run time. The hashes are the same. */
#ifndef LQ_JOURNAL_HASH_H
#define LQ_JOURNAL_HASH_H

#ifdef LOQUET_HAS_XXH_DISPATCH
#include <xxh_x86dispatch.h>
#else
#include <xxhash.h>
#endif

#endif
