/* `loquet version` prints the program's version. */
#include "lq_cli.h"
#include "lq_output.h"

enum lq_exit lq_cmd_version(const struct lq_cli *cli)
{
    if (cli->json) {
        json_t *object = lq_out_object(cli, "ok");
        lq_json_set_text(object, "version", loquet_version());
        return lq_out_end_json(object);
    }
    (void)printf("loquet %s\n", loquet_version());
    return lq_out_end();
}
