/* Holds the number of the enabled mutant. */
#include "lq_planted.h"

int lq_planted;
