#include "cli/region/region.h"

static const struct cli_command *const parts[] = {
    &region_command_status,  &region_command_standby, &region_command_switch,
    &region_command_promote, &region_command_export,
};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_region = {
    .name = "region",
    .summary = "Show what the loss of a region would cost, and fail over to a standby cluster.",
    .usage = "COMMAND [ARGUMENTS] [FLAGS]",
    .about =
        "Example, with the key in GEMINGA_STANDBY_KEY_FILE:\n"
        "  geminga region standby --active https://east:8443 --url https://west:8443\n"
        "  geminga region status --url https://west:8443\n"
        "  geminga region switch --to west --url https://west:8443",
    .parts = parts,
    .part_count = &part_count,
};
