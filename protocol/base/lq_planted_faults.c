#include "lq_planted_faults.h"

int lq_planted;
