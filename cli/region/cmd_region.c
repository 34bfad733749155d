#include "cli/region/region.h"

static const struct cli_command *const parts[] = {
    &region_command_status,
};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_region = {
    .name = "region",
    .summary = "Show what the loss of a region would cost.",
    .usage = "COMMAND [ARGUMENTS] [FLAGS]",
    .about = "Example:\n  geminga region status",
    .parts = parts,
    .part_count = &part_count,
};
