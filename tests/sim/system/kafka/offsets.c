#include "tests/sim/system/kafka/offsets.h"

#include <assert.h>

#include "tests/sim/system/queues.h"
#include "tests/sim/system/oracle.h"

enum { RECORDS_MAX = 4 * MESSAGES_MAX, COMMITS_MAX = 2048 };

static struct log {
    int64_t end, purged;
    bool is_purged_elsewhere;
    int32_t end_epoch;     // of the leader that has shown `end`
    int32_t leader_epoch;  // the highest in Metadata
    uint64_t leader_epoch_ns;
    unsigned count;
    struct known_record {
        int64_t offset;
        const struct message *message;
        uint64_t accepted_ns;  // by the share group; 0: not yet
        bool may_be_lost;      // by a restore
    } records[RECORDS_MAX];
} logs[REGIONS][TOPICS][PARTITIONS_MAX];

static unsigned generations[REGIONS][TOPICS];
static struct commit commits[COMMITS_MAX];
static unsigned commit_count;

// WHAT IS OWED

bool record_may_be_compacted(const struct message *message) {
    if (!uses(KAFKA_COMPACTS) || !message->is_replaced) return false;
    for (const struct message *m = message + 1; m < messages + message_count; m++) {
        bool counts = !m->txn || m->txn->state == TXN_ASKED || m->txn->state == TXN_COMMITTED;
        if (m->producer == message->producer && m->key == message->key && counts) return true;
    }
    return false;
}

bool record_may_be_removed(const struct message *message, struct audience_place place) {
    const struct presence *here = &message->in[place.region];
    return record_may_be_compacted(message) || here->may_be_purged_elsewhere ||
           (place.audience == KAFKA_READER && here->may_be_purged);
}

bool record_is_retained(const struct message *message, struct audience_place place) {
    if (!audience_rows[place.audience].is_kafka) return false;
    return uses(KAFKA_COMPACTS) || (message->is_idempotent && message->region == place.region);
}

// LOGS

#define EACH_RECORD(r, log) \
    for (struct known_record * (r) = (log)->records; (r) < (log)->records + (log)->count; (r)++)

static struct log *log_of(const struct channel *channel) {
    return &logs[channel->process->region][channel->process->topic][channel->index];
}

static const char *log_text(const struct channel *channel) {
    static char text[128];
    snprintf(text, sizeof(text), "%s at %s",
             partition_name(channel->process->topic, channel->index), channel->link.host);
    return text;
}

int64_t offsets_end(const struct channel *channel) {
    return log_of(channel)->end;
}

int32_t offsets_end_epoch(const struct channel *channel) {
    return log_of(channel)->end_epoch;
}

static void end_raise(const struct channel *channel, int64_t end) {
    struct log *log = log_of(channel);
    if (end <= log->end) return;
    log->end = end;
    log->end_epoch = channel->leader_epoch;
}

void offsets_check_record(const struct channel *channel, const struct message *message,
                          int64_t offset) {
    struct log *log = log_of(channel);
    bool is_once = oracle_is_stored_once(message, channel->process->region);
    EACH_RECORD(known, log) {
        if (known->offset == offset && known->message == message) return;
        if (known->offset == offset)
            rule_broken("an offset names one message", "%lld of %s was message %d, and is %s",
                        (long long)offset, log_text(channel), (int)(known->message - messages),
                        message_text(message));
        if (known->message == message && is_once)
            rule_broken("a message has one offset", "%s has %lld and %lld in %s",
                        message_text(message), (long long)known->offset, (long long)offset,
                        log_text(channel));
    }
    assert(log->count < RECORDS_MAX);
    log->records[log->count++] = (struct known_record){.offset = offset, .message = message};
    end_raise(channel, offset + 1);
}

void offsets_check_receipt(const struct channel *channel, const struct message *message,
                           int64_t offset, int64_t earlier_end) {
    run.verdict->kafka_reached[KAFKA_RECEIPT]++;
    if (offset < earlier_end)
        rule_broken("the high watermark never falls", "%s got %lld in %s, which had reached %lld",
                    message_text(message), (long long)offset, log_text(channel),
                    (long long)earlier_end);
    offsets_check_record(channel, message, offset);
}

static bool may_be_former_owner(const struct channel *channel) {
    return uses(TWO_BROKERS) && run.has_lost_server &&
           oracle_calm_ns(channel->process->region) > channel->sent_ns;
}

bool offsets_may_be_stale(const struct channel *channel, int32_t sent_epoch, int32_t shown_epoch) {
    return may_be_former_owner(channel) && (shown_epoch < 0 || sent_epoch < shown_epoch);
}

void offsets_check_leader_epoch(const struct channel *channel, int32_t epoch) {
    struct log *log = log_of(channel);
    if (epoch < log->leader_epoch && log->leader_epoch_ns < channel->sent_ns &&
        !may_be_former_owner(channel))
        rule_broken("leader epochs never fall", "%s names %d after %d", log_text(channel), epoch,
                    log->leader_epoch);
    if (epoch <= log->leader_epoch) return;
    log->leader_epoch = epoch;
    log->leader_epoch_ns = now_ns();
}

void offsets_check_watermark(const struct channel *channel, int64_t watermark, int64_t least) {
    if (watermark < least)
        rule_broken("the high watermark never falls", "%s ends at %lld, and had reached %lld",
                    log_text(channel), (long long)watermark, (long long)least);
    end_raise(channel, watermark);
}

// The offset of a chunked message is that of its last chunk, which may outlast the others.
static bool may_be_gap(const struct message *message, unsigned region) {
    if (queue_may_have_expired(message)) return true;
    if (uses(KAFKA_COMPACTS) && !oracle_is_stored_once(message, region)) return true;
    if (record_may_be_compacted(message)) {
        run.verdict->kafka_reached[KAFKA_COMPACTED] += !message->txn;
        return true;
    }
    return !oracle_must_have(message, region) || (message->size > CHUNK_SIZE && !uses(RETENTION));
}

void offsets_check_gap(const struct channel *channel, int64_t first, int64_t end) {
    struct log *log = log_of(channel);
    if (first >= end) return;
    run.verdict->kafka_reached[KAFKA_GAP]++;
    EACH_RECORD(known, log) {
        if (known->offset >= first && known->offset < end && !known->may_be_lost &&
            !may_be_gap(known->message, channel->process->region))
            rule_broken("no offset is passed over", "%s goes from %lld to %lld, without %s at %lld",
                        log_text(channel), (long long)first, (long long)end,
                        message_text(known->message), (long long)known->offset);
    }
}

void offsets_check_acquired(const struct channel *channel, const struct message *message,
                            int64_t offset) {
    offsets_check_record(channel, message, offset);
    EACH_RECORD(known, log_of(channel)) {
        if (known->offset == offset && known->accepted_ns)
            rule_broken("acknowledgements last", "the share group got %lld of %s again",
                        (long long)offset, log_text(channel));
    }
}

void offsets_accept(const struct channel *channel, int64_t offset) {
    run.verdict->kafka_reached[KAFKA_ACCEPTED]++;
    EACH_RECORD(known, log_of(channel)) {
        if (known->offset == offset) known->accepted_ns = now_ns();
    }
}

static void message_purge(const struct message *message, unsigned region) {
    for (unsigned r = 0; r < run.regions; r++) {
        struct presence *presence = &messages[message - messages].in[r];
        presence->may_be_purged = true;
        presence->may_be_purged_elsewhere |= r != region;
    }
}

static void records_purge(struct log *log, int64_t offset, unsigned region) {
    EACH_RECORD(known, log) {
        if (known->offset < offset) message_purge(known->message, region);
    }
}

static bool lies_before(const struct message *message, const struct message *other,
                        unsigned region) {
    const struct position a = message->in[region].position, b = other->in[region].position;
    if (message->topic != other->topic || message->partition != other->partition) return false;
    return a.is_known && b.is_known &&
           (a.ledger == b.ledger ? a.entry < b.entry : a.ledger < b.ledger);
}

// The region may have trimmed messages before a client saw their offsets. The other regions delete
// them with the records behind them (broker/service/definitions/README.md, "Deletions").
static void trimmed_purge(struct log *log, int64_t offset, unsigned region) {
    const struct known_record *first = NULL;
    EACH_RECORD(known, log) {
        if (known->offset < (first ? first->offset : offset) &&
            known->message->in[region].position.is_known)
            first = known;
    }
    for (const struct message *m = messages; first && m < messages + message_count; m++) {
        if (lies_before(m, first->message, region)) message_purge(m, region);
    }
}

void offsets_purge(const struct channel *channel, int64_t offset) {
    struct log *log = log_of(channel);
    const unsigned region = channel->process->region;
    if (offset > log->purged) log->purged = offset;
    records_purge(log, offset, region);
    trimmed_purge(log, offset, region);
    for (unsigned r = 0; r < run.regions; r++)
        logs[r][channel->process->topic][channel->index].is_purged_elsewhere |= r != region;
}

// Another region has other offsets, so its deletions are judged by their records.
bool offsets_may_be_purged(const struct channel *channel, int64_t first, int64_t end) {
    struct log *log = log_of(channel);
    const unsigned region = channel->process->region;
    if (end <= log->purged) return true;
    EACH_RECORD(known, log) {
        if (known->offset >= first && known->offset < end &&
            !known->message->in[region].may_be_purged && !may_be_gap(known->message, region))
            return false;
    }
    return log->is_purged_elsewhere;
}

void offsets_forget(unsigned region, unsigned topic) {
    generations[region][topic]++;
    for (unsigned p = 0; p < PARTITIONS_MAX; p++) {
        logs[region][topic][p].end = logs[region][topic][p].purged = 0;
        logs[region][topic][p].count = 0;
        logs[region][topic][p].leader_epoch = 0;
    }
}

void offsets_back_up(unsigned region, uint64_t time_ns) {
    for (struct commit *c = commits; c < commits + commit_count; c++) {
        if (c->region == region)
            c->is_saved = c->txn ? c->txn->state == TXN_COMMITTED && c->txn->committed_ns <= time_ns
                                 : c->confirmed_ns && c->confirmed_ns <= time_ns;
    }
}

void offsets_restore(unsigned region) {
    for (struct commit *c = commits; c < commits + commit_count; c++)
        c->may_be_lost |= c->region == region && !c->is_saved;
    for (unsigned i = 0; i < TOPICS * PARTITIONS_MAX; i++) {
        struct log *log = &logs[region][i % TOPICS][i / TOPICS];
        log->end = 0;
        EACH_RECORD(known, log) known->may_be_lost |= known->message->in[region].may_be_twice;
    }
}

// COMMITS

void group_name_choose(struct kafka_process *process, const char *role) {
    snprintf(process->group, sizeof(process->group), "%s-%s-%s-%u", role,
             topic_names[process->topic], region_names[process->region],
             generations[process->region][process->topic]);
}

struct commit *commit_add(const struct kafka_process *process, unsigned partition, int64_t offset) {
    if (commit_count == COMMITS_MAX) return NULL;
    struct commit *commit = &commits[commit_count];
    *commit = (struct commit){
        .region = process->region, .partition = partition, .offset = offset, .sent_ns = now_ns()};
    memcpy(commit->group, process->group, sizeof(commit->group));
    snprintf(commit->metadata, sizeof(commit->metadata), "#%u", commit_count++);
    trace("%s commits %lld of partition %u as %s", commit->group, (long long)offset, partition,
          commit->metadata);
    return commit;
}

void commit_fetch(struct kafka_process *process, unsigned partition, channel_answered *answered) {
    struct proto_kafka_offset_fetch_request *request = sim_kafka_offset_fetch(
        &process->arena, process->group, channel_partition(&process->channels[partition]));
    request->require_stable = true;
    channel_send(&process->channels[GROUP_CHANNEL], &proto_kafka_offset_fetch_api, 7, request,
                 answered);
}

// A commit without a response may take effect at any later time, unless it is in a transaction.
static void commit_check_latest(const struct kafka_process *process,
                                const struct proto_kafka_offset_fetch_response_partition *fetched) {
    const char *group = process->group;
    const uint64_t asked_ns = process->channels[GROUP_CHANNEL].sent_ns;
    const struct commit *found = NULL, *latest = NULL;
    for (const struct commit *c = commits; c < commits + commit_count; c++) {
        if ((int32_t)c->partition != fetched->partition_index || strcmp(c->group, group) != 0)
            continue;
        if (rt_bytes_equal(fetched->metadata, rt_bytes_of(c->metadata))) found = c;
        if (c->may_be_lost) continue;
        const bool was_confirmed = c->confirmed_ns && c->confirmed_ns <= asked_ns;
        if (c->txn ? c->txn->state == TXN_COMMITTED : was_confirmed) latest = c;
    }
    const int64_t expected = found ? found->offset : -1;
    if (fetched->committed_offset != expected ||
        (found && found->txn && !oracle_txn_shows(found->txn)))
        rule_broken("only committed offsets are given", "%s has %lld for partition %d", group,
                    (long long)fetched->committed_offset, fetched->partition_index);
    if (latest && (!found || (found < latest && (found->confirmed_ns || found->txn))))
        rule_broken("committed offsets last", "%s has %s for partition %d, and not %s", group,
                    found ? found->metadata : "none", fetched->partition_index, latest->metadata);
    if (found) run.verdict->kafka_reached[found->txn ? KAFKA_TXN_OFFSET : KAFKA_OFFSET]++;
}

bool commit_check_fetched(struct channel *channel, const void *answer, int64_t *offset) {
    const struct proto_kafka_offset_fetch_response *response = answer;
    if (response->error_code) return channel_accepts(channel, response->error_code);
    assert(response->topics_count == 1 && response->topics->partitions_count == 1);
    if (!channel_accepts(channel, response->topics->partitions->error_code)) return false;
    commit_check_latest(channel->process, response->topics->partitions);
    *offset = response->topics->partitions->committed_offset;
    return true;
}
