/* `loquet ping` checks that a server responds, and prints the round-trip time. */
#include "lq_output.h"
#include "lq_single_request.h"

static enum lq_exit print(const struct lq_cli *cli, const char *endpoint, uint64_t round_trip_us)
{
    if (cli->json) {
        json_t *object = lq_out_object(cli, "alive");
        lq_json_set_text(object, "endpoint", endpoint);
        lq_json_set_number(object, "round_trip_us", round_trip_us);
        return lq_out_end_json(object);
    }
    lq_out_line("%s answered in %.3f ms", endpoint, (double)round_trip_us / 1000);
    return lq_out_end();
}

enum lq_exit lq_cmd_ping(const struct lq_cli *cli)
{
    struct lq_single_request_response response;
    enum lq_exit code = lq_single_request(cli, LQ_GOAL_PING, NULL, &response);

    return code == LQ_EXIT_OK ? print(cli, response.why.endpoint, response.round_trip_us) : code;
}
