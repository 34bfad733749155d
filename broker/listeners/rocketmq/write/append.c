// A line is the writer of one loop for one topic, with the appends that wait for it.
//
// Single messages without a key share entries, by group commit: while WINDOW entries are under way,
// arriving messages form the next one. A message with a key is alone, since Key_Shared gives a
// whole entry to the consumer of its first key.
#include "broker/listeners/rocketmq/write/append.h"

#include <assert.h>
#include <stdio.h>

#include "broker/listeners/rocketmq/write/state.h"
#include "broker/names/staging_topics.h"
#include "runtime/hash.h"

enum {
    WINDOW = 2,
    SHARED_BYTES_MAX = 64 << 10,
    SENT_BYTES_MAX = 8 << 20,
    TICK_MS = 1000,
    TIMEOUT_MS = 20000,
    IDLE_TICKS = 10
};

struct rocketmq_line {
    UT_hash_handle hh;
    struct rocketmq_server *server;
    char *topic;
    enum rocketmq_line_kind line_kind;
    bool is_staging;
    struct broker_writer *writer;  // NULL: there is none now
    struct broker_writer_owner owner;
    // Appends, oldest first. `returned` has those whose shared entry the topic has refused.
    struct rt_list sent, returned, waiting;
    unsigned entries, idle_ticks;
    uint64_t stored_ns;  // of the last receipt
    bool is_open, shares;
    enum broker_handle_status failure;  // of the writer, which the next step closes
    char why[RT_WHY_SIZE];              // of that, or what has hindered the writer last
    struct rt_flush step;
    struct rt_timer tick;
};

static struct rocketmq_append *append_of(struct rt_list *node) {
    return rt_container_of(node, struct rocketmq_append, link);
}

static struct rocketmq_line *line_of(struct broker_writer_owner *owner) {
    return rt_container_of(owner, struct rocketmq_line, owner);
}

static void advance_later(struct rocketmq_line *line) {
    rt_flush_later(line->server->loop, &line->step);
}

// RESULTS

static void failure_record(struct rocketmq_line *line, enum broker_handle_status status,
                           const char *why) {
    if (line->failure) return;
    line->failure = status;
    if (why) snprintf(line->why, sizeof(line->why), "%s", why);
    advance_later(line);
}

static enum broker_reason reason_of(enum broker_handle_status status) {
    switch ((int)status) {
    case BROKER_HANDLE_TOO_BIG: return BROKER_REASON_TOO_LARGE;
    case BROKER_HANDLE_INVALID: return BROKER_REASON_TOPIC_NAME;
    case BROKER_HANDLE_NOT_FOUND: return BROKER_REASON_NO_TOPIC;
    case BROKER_HANDLE_BUSY: return BROKER_REASON_PRODUCER_BUSY;
    case BROKER_HANDLE_FENCED: return BROKER_REASON_PRODUCER_FENCED;
    case BROKER_HANDLE_SCHEMA: return BROKER_REASON_SCHEMA;
    case BROKER_HANDLE_QUOTA: return BROKER_REASON_BACKLOG_FULL;
    case BROKER_HANDLE_TERMINATED: return BROKER_REASON_TERMINATED;
    case BROKER_HANDLE_NOT_ALLOWED: return BROKER_REASON_NOT_ALLOWED;
    default: return BROKER_REASON_NOT_READY;
    }
}

// Ends all appends of a list. It must not be one of the line's lists, since a callback may add to
// those.
static void appends_end(struct rt_list *appends, enum broker_handle_status status, const char *why,
                        int64_t offset) {
    const struct broker_refusal refusal = {reason_of(status), why};
    for (struct rt_list *node; (node = rt_list_pop_front(appends));) {
        struct rocketmq_append *append = append_of(node);
        append->done(append, status ? &refusal : NULL, offset);
        if (offset >= 0) offset++;
    }
}

// Moves the appends of the entry that `first` begins to the end of `to`.
static void entry_appends_move(struct rocketmq_append *first, struct rt_list *to) {
    struct rt_list *node = &first->link;
    for (size_t i = first->sharers; i > 0; i--) {
        struct rt_list *next = node->next;
        rt_list_remove(node);
        rt_list_push_back(to, node);
        node = next;
    }
}

// If a shared entry is refused, its appends are retried singly: a policy may limit the entry size
// so that only single messages fit.
static void on_entry_written(struct broker_write *write,
                             const struct broker_write_result *written) {
    struct rocketmq_append *first = rt_container_of(write, struct rocketmq_append, write);
    struct rocketmq_line *line = first->line;
    const enum broker_handle_status status = written->result.status;
    line->entries--;
    advance_later(line);
    if (status == BROKER_HANDLE_NOT_ALLOWED && first->sharers > 1 && !written->may_be_stored) {
        line->shares = false;
        return entry_appends_move(first, &line->returned);
    }
    struct rt_list ended;
    rt_list_init(&ended);
    entry_appends_move(first, &ended);
    if (!status && !line->failure) line->why[0] = '\0';
    if (!status) line->stored_ns = rt_loop_now(line->server->loop);
    appends_end(&ended, status, line->failure ? line->why : written->result.why,
                !status && written->has_index ? (int64_t)written->index : -1);
}

// SENDING

static bool may_share_entry(const struct rocketmq_line *line,
                            const struct rocketmq_append *append) {
    const struct broker_message *message = append->messages;
    return line->shares && append->count == 1 && !message->has_key && !message->is_single &&
           !message->deliver_at_ms;
}

static size_t message_bytes(const struct broker_message *message) {
    size_t bytes = message->payload.size + sizeof(*message);
    for (size_t i = 0; i < message->properties_count; i++)
        bytes += message->properties[i].key.size + message->properties[i].value.size;
    return bytes;
}

// Returns how many of the waiting appends form the next entry, or 0 if that entry may still grow.
static size_t entry_appends_count(const struct rocketmq_line *line) {
    size_t count = 0, bytes = 0;
    rt_list_each (node, &line->waiting) {
        const struct rocketmq_append *append = append_of(node);
        bytes += message_bytes(append->messages);
        if (!may_share_entry(line, append) || bytes > SHARED_BYTES_MAX) return count ? count : 1;
        count++;
    }
    return line->entries < WINDOW ? count : 0;
}

static enum broker_handle_status entry_publish(struct rocketmq_line *line,
                                               struct rocketmq_append *first) {
    if (first->sharers == 1)
        return broker_writer_publish_batch(line->writer, first->messages, first->count,
                                           &first->write, on_entry_written);
    struct rt_buf *gathered = &rocketmq_writing_of(line->server)->gathered;
    struct rt_list *node = &first->link;
    rt_buf_clear(gathered);
    for (size_t i = 0; i < first->sharers; i++, node = node->next)
        rt_buf_append(gathered, RT_BYTES(append_of(node)->messages, sizeof(*first->messages)));
    return broker_writer_publish_batch(line->writer, (const void *)gathered->data, first->sharers,
                                       &first->write, on_entry_written);
}

// Stops if the writer is full. It then has entries under way, and each of their results resumes
// sending.
static void waiting_appends_send(struct rocketmq_line *line) {
    for (size_t sharers; (sharers = entry_appends_count(line));) {
        struct rocketmq_append *first = append_of(line->waiting.next);
        first->sharers = sharers;
        const enum broker_handle_status status = entry_publish(line, first);
        if (status == BROKER_HANDLE_FULL) return;
        if (!status) {
            line->entries++;
            entry_appends_move(first, &line->sent);
        } else if (status != BROKER_HANDLE_TOO_BIG) {
            return failure_record(line, status, broker_handle_status_text(status));
        } else if (sharers > 1) {
            line->shares = false;
        } else {
            rt_list_remove(&first->link);
            first->done(
                first,
                &(struct broker_refusal){reason_of(status), broker_handle_status_text(status)}, -1);
        }
    }
}

// THE WRITER

static void on_writer_ended(struct broker_writer_owner *owner,
                            const struct broker_handle_result *result) {
    failure_record(line_of(owner), result->status, result->why);
}

static void on_writer_opened(struct broker_writer_owner *owner,
                             const struct broker_handle_result *result) {
    if (result->status) return on_writer_ended(owner, result);
    line_of(owner)->is_open = true;
    advance_later(line_of(owner));
}

static struct rocketmq_append *oldest_append_of(const struct rocketmq_line *line) {
    const struct rt_list *const lists[] = {&line->returned, &line->sent, &line->waiting};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (!rt_list_is_empty(lists[i])) return append_of(lists[i]->next);
    return NULL;
}

// Closes the writer if it is idle, since reconnecting would load the topic again.
static void on_writer_interrupted(struct broker_writer_owner *owner, const char *why) {
    struct rocketmq_line *line = line_of(owner);
    if (line->failure) return;
    snprintf(line->why, sizeof(line->why), "%s", why);
    if (oldest_append_of(line)) return;
    broker_writer_close(line->writer, NULL);
    line->writer = NULL;
    line->is_open = false;
}

static void writer_open(struct rocketmq_line *line) {
    static const struct broker_handle_user user = {
        .is_permitted = true, .is_broker = true, .client = ROCKETMQ_LISTENER};
    static const struct proto_pulsar_property shown = {
        {(const uint8_t *)"protocol", sizeof("protocol") - 1},
        {(const uint8_t *)ROCKETMQ_LISTENER, sizeof(ROCKETMQ_LISTENER) - 1}};
    const struct broker_writer_options options = {.topic = line->topic,
                                                  .pending_max = INT32_MAX,
                                                  .pending_bytes_max = SENT_BYTES_MAX,
                                                  .timeout_ms = RT_NO_TIMEOUT,
                                                  .properties = &shown,
                                                  .properties_count = 1,
                                                  .has_no_partitions = true,
                                                  .ends_at_quota = true,
                                                  .expects_topic = line->line_kind ==
                                                                   ROCKETMQ_LINE_KIND_VERDICTS,
                                                  .needs_offsets = !line->is_staging};
    line->shares = !line->is_staging;
    line->writer = broker_writer_open(line->server->service, &user, &options, &line->owner);
}

// All appends fail together, so that none is stored behind a gap.
static void failure_handle(struct rocketmq_line *line) {
    struct rt_list ended;
    rt_list_init(&ended);
    rt_list_splice(&ended, &line->returned);
    rt_list_splice(&ended, &line->waiting);
    if (line->writer) broker_writer_close(line->writer, NULL);
    assert(!line->entries);
    line->writer = NULL;
    line->is_open = false;
    appends_end(&ended, line->failure, line->why, -1);
    line->failure = BROKER_HANDLE_OK;
    line->why[0] = '\0';
}

// LINES

static void line_free(struct rocketmq_line *line) {
    struct rocketmq_server *server = line->server;
    if (line->writer) broker_writer_close(line->writer, NULL);
    HASH_DEL(rocketmq_writing_of(server)->lines[line->line_kind], line);
    rt_flush_forget(server->loop, &line->step);
    rt_timer_cancel(&line->tick);
    rt_free(line->topic);
    rt_free(line);
    broker_service_unref(server->service);
}

static void line_advance(struct rt_flush *flush) {
    struct rocketmq_line *line = rt_container_of(flush, struct rocketmq_line, step);
    const bool is_closed = rocketmq_writing_of(line->server)->is_closed;
    if (is_closed) failure_record(line, BROKER_HANDLE_CLOSED, "The broker is stopping");
    if (line->failure) failure_handle(line);
    if (is_closed) return oldest_append_of(line) ? advance_later(line) : line_free(line);
    rt_list_splice(&line->returned, &line->waiting);
    rt_list_splice(&line->waiting, &line->returned);
    if (!line->writer && !rt_list_is_empty(&line->waiting)) writer_open(line);
    if (line->is_open) waiting_appends_send(line);
}

// An append does not time out while the topic still stores other entries, as under a publish rate
// limit. A stopping broker uses a shorter timeout, since it waits for its connections' requests.
static bool is_overdue(const struct rocketmq_line *line, const struct rocketmq_append *oldest) {
    const uint64_t now_ns = rt_loop_now(line->server->loop);
    if (line->server->is_stopping) return now_ns - oldest->began_ns > TICK_MS * RT_NS_PER_MS;
    return now_ns - oldest->began_ns > TIMEOUT_MS * RT_NS_PER_MS &&
           now_ns - line->stored_ns > TIMEOUT_MS * RT_NS_PER_MS;
}

static void on_timeout_check_timer(struct rt_timer *timer) {
    struct rocketmq_line *line = rt_container_of(timer, struct rocketmq_line, tick);
    const struct rocketmq_append *oldest = oldest_append_of(line);
    if (!oldest && ++line->idle_ticks > IDLE_TICKS) return line_free(line);
    rt_timer_after(timer, TICK_MS * RT_NS_PER_MS);
    if (oldest && is_overdue(line, oldest))
        failure_record(line, BROKER_HANDLE_TIMED_OUT,
                       line->why[0] ? NULL : "The topic has not stored the message in time");
}

static struct rocketmq_line *line_new(struct rocketmq_server *server,
                                      enum rocketmq_line_kind line_kind, struct rt_bytes topic) {
    struct broker_name name;
    const rt_err err = broker_name_parse(topic, &name);
    assert(!err);
    struct rocketmq_line *line = RT_NEW(struct rocketmq_line);
    line->server = server;
    line->line_kind = line_kind;
    line->topic = memcpy(rt_alloc_zero(1, topic.size + 1), topic.data, topic.size);
    line->is_staging = broker_name_is_staging(&name) || broker_name_holds_delays(&name);
    line->owner = (struct broker_writer_owner){
        .opened = on_writer_opened, .ended = on_writer_ended, .interrupted = on_writer_interrupted};
    rt_list_init(&line->sent);
    rt_list_init(&line->returned);
    rt_list_init(&line->waiting);
    rt_flush_init(&line->step, line_advance, "rocketmq.write");
    rt_timer_init(&line->tick, server->loop, on_timeout_check_timer, "rocketmq.write_tick");
    rt_timer_after(&line->tick, TICK_MS * RT_NS_PER_MS);
    HASH_ADD_KEYPTR(hh, rocketmq_writing_of(server)->lines[line_kind], line->topic, topic.size,
                    line);
    broker_service_ref(server->service);
    return line;
}

void rocketmq_append_start(struct rocketmq_server *server, struct rt_bytes topic,
                           const struct broker_message *messages, size_t count,
                           struct rocketmq_append *append) {
    const enum rocketmq_line_kind line_kind =
        append->is_verdict ? ROCKETMQ_LINE_KIND_VERDICTS : ROCKETMQ_LINE_KIND_MESSAGES;
    struct rocketmq_line *line = NULL;
    assert(count);
    HASH_FIND(hh, rocketmq_writing_of(server)->lines[line_kind], topic.data, topic.size, line);
    if (!line) line = line_new(server, line_kind, topic);
    assert(line->is_staging || !messages->deliver_at_ms);  // a reader by offset would get it early
    append->line = line;
    append->messages = messages;
    append->count = count;
    append->began_ns = rt_loop_now(server->loop);
    rt_list_push_back(&line->waiting, &append->link);
    line->idle_ticks = 0;
    advance_later(line);
}

void rocketmq_lines_close(struct rocketmq_server *server) {
    struct rocketmq_writing *self = rocketmq_writing_of(server);
    self->is_closed = true;
    for (size_t i = 0; i < ROCKETMQ_LINE_KINDS; i++)
        for (struct rocketmq_line *line = self->lines[i]; line; line = line->hh.next)
            advance_later(line);
}
