/* The parsers that the option table (lq_flags.h) refers to, one per option. */
#ifndef LQ_FLAG_PARSERS_H
#define LQ_FLAG_PARSERS_H

#include "lq_cli.h"

/* Validates `value` and stores it in `cli`, which may keep the pointer. Returns NULL or an error
 * message. */
typedef const char *lq_flag_parser(struct lq_cli *cli, const char *value);

/* Options with a value. */
lq_flag_parser lq_flag_admin;
lq_flag_parser lq_flag_after;
lq_flag_parser lq_flag_also;
lq_flag_parser lq_flag_ca;
lq_flag_parser lq_flag_cert;
lq_flag_parser lq_flag_config;
lq_flag_parser lq_flag_connections;
lq_flag_parser lq_flag_count;
lq_flag_parser lq_flag_endpoints;
lq_flag_parser lq_flag_holder;
lq_flag_parser lq_flag_interval;
lq_flag_parser lq_flag_keep;
lq_flag_parser lq_flag_kept;
lq_flag_parser lq_flag_key;
lq_flag_parser lq_flag_key_prefix;
lq_flag_parser lq_flag_lease;
lq_flag_parser lq_flag_limit;
lq_flag_parser lq_flag_name;
lq_flag_parser lq_flag_offset;
lq_flag_parser lq_flag_on_lost;
lq_flag_parser lq_flag_certificate;
lq_flag_parser lq_flag_command;
lq_flag_parser lq_flag_conflict_exit_code;
lq_flag_parser lq_flag_forward_to;
lq_flag_parser lq_flag_grace;
lq_flag_parser lq_flag_prefix;
lq_flag_parser lq_flag_quarantine;
lq_flag_parser lq_flag_reason;
lq_flag_parser lq_flag_rows;
lq_flag_parser lq_flag_seconds;
lq_flag_parser lq_flag_sort;
lq_flag_parser lq_flag_state;
lq_flag_parser lq_flag_up_to;
lq_flag_parser lq_flag_value;
lq_flag_parser lq_flag_wait;

/* Options without a value. They ignore `value` and never fail. */
lq_flag_parser lq_flag_all;
lq_flag_parser lq_flag_all_keys;
lq_flag_parser lq_flag_dry_run;
lq_flag_parser lq_flag_force;
lq_flag_parser lq_flag_help;
lq_flag_parser lq_flag_json;
lq_flag_parser lq_flag_no_json;
lq_flag_parser lq_flag_no_renew;
lq_flag_parser lq_flag_leave_daemons;
lq_flag_parser lq_flag_no_wait;
lq_flag_parser lq_flag_quiet;
lq_flag_parser lq_flag_shared;
lq_flag_parser lq_flag_tls;
lq_flag_parser lq_flag_verbose;
lq_flag_parser lq_flag_waiting;
lq_flag_parser lq_flag_yes;

#endif
