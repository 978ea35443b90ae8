/* A pool is a semaphore whose holders each get slots: numbers, from 0, that no other holder
 * has (docs/internals/protocol.md, "Pools"). An acquire names its pool by a digest that the client computes. The
 * digest 0 stands for no pool. */
#ifndef LQ_SLOT_H
#define LQ_SLOT_H

#include <stdint.h>

/* Stands for a holder without a slot. A slot is below the holder's limit, so none has this number. */
#define LQ_NO_SLOT UINT16_MAX

#endif
