// The commands that change which cluster of a namespace is active.
#include "cli/region/region.h"
#include "cli/users/users.h"

static int standby_show(struct region_run *run) {
    const char *path = users_space_path(&run->session, &run->arena, run->words[0], "standby");
    if (!path) return CLI_USAGE;
    if (!admin_ask(&run->session, "GET", path, RT_BYTES(NULL, 0))) return CLI_FAILED;
    return admin_answer_show(&run->session, "GET");
}

static int run_standby(const struct cli_call *call) {
    return region_run(call, 1, 1, standby_show);
}

static const struct rt_option standby_options[] = {ADMIN_ACCESS_OPTIONS};
static const struct rt_option_table standby_table = REGION_TABLE(standby_options);

const struct cli_command region_command_standby = {
    .name = "standby",
    .summary = "Show which cluster of a namespace is active.",
    .usage = "TENANT/NAMESPACE [FLAGS]",
    .about = "The other cluster is on standby: it refuses producers.",
    .options = &standby_table,
    .run = run_standby,
};
