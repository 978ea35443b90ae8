/* Selects a mutant at run time. The planted build includes this header in every file. */
#ifndef LQ_PLANTED_H
#define LQ_PLANTED_H

extern int lq_planted; /* the number of the enabled mutant, or 0 */

#define LQ_PLANTED(number) (lq_planted == (number))

#endif
