/* The status of every node that was named, asked at one moment. */
#ifndef LQ_SURVEY_H
#define LQ_SURVEY_H

#include "lq_health.h"
#include "lq_http.h"

struct lq_survey {
    size_t n;
    struct lq_health_node nodes[LQ_ENDPOINTS_MAX];
    struct lq_http_call calls[LQ_ENDPOINTS_MAX];
    char admins[LQ_ENDPOINTS_MAX][LQ_ENDPOINT_TEXT_MAX];
    struct lq_health health;
    bool is_denied; /* by one of them */
};

/* Asks all at once. Free with lq_survey_done. */
void lq_survey_take(struct lq_survey *survey, const struct lq_endpoints *admins);
void lq_survey_done(struct lq_survey *survey);

#endif
