// `geminga region status`: what the loss of this region would cost now.
#include <stdio.h>

#include "cli/region/region.h"
#include "cli/region/status_view.h"

static int status_show(struct region_run *run) {
    struct rt_buf out = {0};
    json_t *status = admin_get(&run->session, "region/status", true);
    if (!status) return CLI_FAILED;
    region_status_sort(status);
    if (run->flags.is_json) {
        broker_json_print(status, &out);
        rt_buf_print(&out, "\n");
    } else {
        region_status_print(status, &out);
    }
    fwrite(out.data, 1, out.size, stdout);
    rt_buf_fini(&out);
    json_decref(status);
    return CLI_OK;
}

static int run_status(const struct cli_call *call) {
    return region_run(call, 0, 0, status_show);
}

static const struct rt_option options[] = {
    REGION_SWITCH("json", is_json, "Print one JSON object instead of the table."),
    ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table table = REGION_TABLE(options);

const struct cli_command region_command_status = {
    .name = "status",
    .summary = "Show what the loss of this region would cost now, and what is not protected.",
    .usage = "[FLAGS]",
    .about =
        "For each namespace: the messages that no other cluster has, and the age of the oldest. "
        "~ marks an estimate.",
    .options = &table,
    .run = run_status,
};
