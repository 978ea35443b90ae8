/* Supplies defaults for options from the configuration files. */
#ifndef LQ_CONFIG_DEFAULTS_H
#define LQ_CONFIG_DEFAULTS_H

#include "lq_cli.h"

/* Fills in the settings that no option or environment variable has set. Reads the file named by
 * --config or LOQUET_CONFIG, or otherwise the user and system files. If a file has an error, prints
 * it and returns LQ_EXIT_USAGE, even if none of the file's values is needed. Call this once per
 * process. The strings stay valid until exit. */
enum lq_exit lq_settings_fill(struct lq_cli *cli);

/* Applies only the `json` setting from the files, so that usage errors are reported in the right
 * format. */
void lq_settings_choose_json(struct lq_cli *cli);

#endif
