/* The pages of `loquet help TOPIC`: what applies to many commands. */
#ifndef LQ_HELP_TOPICS_H
#define LQ_HELP_TOPICS_H

struct lq_help_topic {
    const char *name, *summary;
    const char *text;    /* wrapped to 80 columns; NULL if the page is generated */
    void (*print)(void); /* generates the page */
};

/* The topics, terminated by an entry whose name is NULL. */
extern const struct lq_help_topic lq_help_topics[];

/* Returns the topic `name`, or NULL if there is none. */
const struct lq_help_topic *lq_help_topics_find(const char *name);

/* These print one page, or a row for each topic, to standard output. */
void lq_help_topics_print(const struct lq_help_topic *topic);
void lq_help_topics_print_list(void);

#endif
