#include "meta/server/replica/identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "meta/server/log/manifest.h"
#include "meta/server/replica/replica_internal.h"
#include "runtime/digest/crc32c.h"

enum { LINE_MAX = 128, PATH_MAX_SIZE = 512 };

static int line_print(const struct meta_identity *identity, char line[LINE_MAX]) {
    int size = snprintf(line, LINE_MAX, "geminga-meta 1 cluster=%016" PRIx64 " node=%" PRIu64 " ",
                        identity->cluster, identity->node);
    uint32_t crc = rt_crc32c(0, RT_BYTES(line, (size_t)size));
    return size + snprintf(line + size, LINE_MAX - (size_t)size, "crc=%08" PRIx32 "\n", crc);
}

static bool line_parse(const char *line, struct meta_identity *identity) {
    char again[LINE_MAX];
    int used = 0;
    int got = sscanf(line, "geminga-meta 1 cluster=%16" SCNx64 " node=%20" SCNu64 " %n",
                     &identity->cluster, &identity->node, &used);
    if (got != 2) return false;
    line_print(identity, again);
    return strcmp(again, line) == 0;
}

rt_err meta_identity_read_now(struct rt_machine *machine, const char *data_dir,
                              struct meta_identity *identity, bool *found, struct rt_why *why) {
    char path[PATH_MAX_SIZE], line[LINE_MAX] = "";
    struct rt_file *file;
    size_t size = 0;
    snprintf(path, sizeof(path), "%s/" META_IDENTITY_NAME, data_dir);
    rt_err err = rt_path_exists_now(machine, path, found);
    if (err) return rt_why_set(why, err, "%s: %s", path, rt_err_text(err));
    if (!*found) return RT_OK;
    err = rt_file_open_now(machine, path, RT_FILE_READ, &file, why);
    if (err) return err;
    err = rt_file_read_now(file, 0, line, sizeof(line) - 1, &size);
    rt_file_close_now(file);
    if (err) return rt_why_set(why, err, "%s: %s", path, rt_err_text(err));
    if (!line_parse(line, identity)) return rt_why_set(why, RT_ECORRUPT, "%s is damaged", path);
    return RT_OK;
}

// Both IDENTITY and the hard state are damaged. A member goes on like one with an empty disk.
static rt_err identity_give_up_now(struct meta_replica *replica, struct rt_why *why) {
    const char *what = "IDENTITY and the hard state are damaged";
    replica_damage_report(replica, RT_DAMAGE_FOUND, what);
    if (replica->is_alone)
        return rt_why_set(why, RT_ECORRUPT,
                          "%s: %s. Restore a backup, or empty the directory to begin without "
                          "topics and ledgers",
                          replica->data_dir, what);
    return replica_data_put_aside_now(replica, why);
}

static rt_err identity_restore_now(struct meta_replica *replica, bool is_damaged, bool *found,
                                   struct rt_why *why) {
    struct meta_log_summary log;
    rt_err err =
        meta_log_inspect_now(replica->machine, replica->log_dir, replica->claim_path, &log, why);
    if (err) return err;
    *found = log.has_hard_state;
    replica->identity = (struct meta_identity){0};
    if (!*found) return is_damaged ? identity_give_up_now(replica, why) : RT_OK;
    replica->identity = (struct meta_identity){log.newest.cluster, log.newest.node};
    if (replica->identity.node != replica->options.node_id) return RT_OK;
    err = meta_identity_write_now(replica->machine, replica->data_dir, &replica->identity, why);
    if (!err)
        replica_damage_report(replica, RT_DAMAGE_REPAIRED,
                              "IDENTITY was restored from the hard state");
    return err;
}

rt_err replica_identity_read_now(struct meta_replica *replica, bool *found, struct rt_why *why) {
    rt_err err =
        meta_identity_read_now(replica->machine, replica->data_dir, &replica->identity, found, why);
    if (err == RT_ECORRUPT || (!err && !*found))
        err = identity_restore_now(replica, err != RT_OK, found, why);
    if (err || !*found || replica->identity.node == replica->options.node_id) return err;
    return rt_why_set(why, RT_ECORRUPT,
                      "%s belongs to node %" PRIu64 ", but this is node %" PRIu64
                      "; correct dataDir or myid",
                      replica->data_dir, replica->identity.node, replica->options.node_id);
}

rt_err meta_identity_write_now(struct rt_machine *machine, const char *data_dir,
                               const struct meta_identity *identity, struct rt_why *why) {
    char line[LINE_MAX];
    int size = line_print(identity, line);
    return meta_file_replace_now(machine, data_dir, META_IDENTITY_NAME,
                                 RT_BYTES(line, (size_t)size), why);
}

static int compare_members(const void *left, const void *right) {
    const struct meta_member *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

// Returns the length of "host:peerPort" at the start of a server line.
static size_t endpoint_size(const char *address) {
    const char *end = address[0] == '[' ? strchr(address, ']') : strchr(address, ':');
    if (!end) return strlen(address);
    if (*end == ']') end = strchr(end, ':') ? strchr(end, ':') : end;
    size_t digits = strspn(end + 1, "0123456789");
    return (size_t)(end - address) + 1 + digits;
}

uint64_t replica_cluster_of(struct meta_replica *replica) {
    struct rt_buf text = {0};
    uint64_t cluster = 0;
    qsort(replica->members, replica->options.member_count, sizeof(*replica->members),
          compare_members);
    for (unsigned i = 0; i < replica->options.member_count; i++) {
        const struct meta_member *member = &replica->members[i];
        rt_buf_print(&text, "%" PRIu64 "=%.*s;", member->id, (int)endpoint_size(member->address),
                     member->address);
    }
    if (replica->is_alone) {
        rt_machine_entropy(replica->machine, &cluster, sizeof(cluster));
    } else {
        struct rt_bytes bytes = rt_buf_bytes(&text);
        cluster = (uint64_t)rt_crc32c(0x6765, bytes) << 32 | rt_crc32c(0, bytes);
    }
    rt_buf_fini(&text);
    return cluster ? cluster : 1;
}

void meta_founding_config(const struct meta_member *members, unsigned count, uint64_t node_id,
                          struct raft_config *config) {
    *config = (struct raft_config){.index = 1};
    if (!count) RT_IGNORE(raft_config_put(config, node_id, RAFT_VOTER, ""));
    for (unsigned i = 0; i < count; i++) {
        const struct meta_member *member = &members[i];
        unsigned roles = member->is_observer ? RAFT_LEARNER : RAFT_VOTER;
        // Ids, roles and addresses were checked with the configuration.
        RT_IGNORE(raft_config_put(config, member->id, roles, member->address));
    }
}

void replica_founding_config(const struct meta_replica *replica, struct raft_config *config) {
    meta_founding_config(replica->members, replica->options.member_count, replica->options.node_id,
                         config);
}

bool replica_config_is_of_one(const struct raft_config *config) {
    return config->count == 1 && (config->index == 1 || !config->members[0].address[0]);
}
