/* Holds the variable that selects which deliberate bug (mutant) a test build enables. */
#include "lq_planted_faults.h"

int lq_planted;
