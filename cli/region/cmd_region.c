#include "cli/region/region.h"

static const struct cli_command *const parts[] = {
    &region_command_status,
    &region_command_standby,
    &region_command_switch,
    &region_command_promote,
};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_region = {
    .name = "region",
    .summary = "Show what the loss of a region would cost, and fail over to another one.",
    .usage = "COMMAND [ARGUMENTS] [FLAGS]",
    .about =
        "Example:\n"
        "  geminga region standby public/default --active east\n"
        "  geminga region switch public/default --to west",
    .parts = parts,
    .part_count = &part_count,
};
