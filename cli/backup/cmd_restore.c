#include "cli/backup/restore_online.h"

static const struct cli_command *const parts[] = {&restore_command_adopt, &restore_command_topics};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_restore = {
    .name = "restore",
    .summary = "Restore topics from object storage, and adopt a copy of a cluster.",
    .usage = "COMMAND [FLAGS]",
    .about =
        "Example:\n"
        "  geminga restore topics --from s3://offload\n"
        "  geminga restore adopt",
    .parts = parts,
    .part_count = &part_count,
};
