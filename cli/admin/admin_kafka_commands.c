// The commands of the group `kafka`. For a command that admin_kafka.c runs, `body` holds the
// request path.
#include "cli/admin/admin_commands.h"

#define AT "/admin/v3/kafka/{namespace}/"
#define IN_SPACE "--namespace/-n=public/default"

const struct admin_verb admin_kafka_verbs[] = {
    {"kafka", "list-groups", 0, "kafka-show", AT "group-list", IN_SPACE " --json?",
     "List the groups with their types and states."},
    {"kafka", "describe-group", 0, "kafka-show", AT "group?group={group|path}",
     "group " IN_SPACE " --json?", "Show the offsets, the lag and the members of a group."},
    {"kafka", "reset-offsets", 0, "kafka-reset",
     AT "group-offsets?group={group|path}&topic={topic|query}&partitions={partitions|query}",
     "group " IN_SPACE " --topic/-t= --partitions/-p= --all-topics? --to-earliest? --to-latest? "
     "--to-offset --to-datetime --shift-by --dry-run? --execute? --json?",
     "Move the offsets of a group that has no members. Without --execute, only show the result."},
    {"kafka", "delete-group", "DELETE", AT "group?group={group|path}", 0, "group " IN_SPACE,
     "Delete a group that has no members, with its offsets."},
    {"kafka", "get-offsets", 0, "kafka-show", AT "offsets?topic={topic|path}",
     "topic " IN_SPACE " --json?", "Show the start and end offset of each partition of a topic."},
    {"kafka", "get-configs", 0, "kafka-show", AT "configs?topic={topic|path}",
     "topic " IN_SPACE " --json?", "Show the Kafka configs of a topic."},
};
const size_t admin_kafka_verb_count = sizeof(admin_kafka_verbs) / sizeof(admin_kafka_verbs[0]);
