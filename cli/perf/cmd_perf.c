// `geminga perf`: load generator with the flags and output of pulsar-perf. Its subcommands are in
// perf_produce.c, perf_consume.c, perf_canary.c, perf_mqtt.c and perf_amqp.c.
#include "cli/shared/command.h"

static const struct cli_command *const parts[] = {
    &cli_command_perf_produce, &cli_command_perf_consume, &cli_command_perf_read,
    &cli_command_perf_canary,  &cli_command_perf_mqtt,    &cli_command_perf_amqp};
static const size_t part_count = sizeof(parts) / sizeof(parts[0]);

const struct cli_command cli_command_perf = {
    .name = "perf",
    .summary = "Measure throughput and latency of a cluster.",
    .usage = "produce|consume|read TOPIC [FLAGS], or canary|mqtt|amqp [FLAGS]",
    .about = "Takes the flags of pulsar-perf and prints the same figures.",
    .parts = parts,
    .part_count = &part_count,
};
