#include "broker/topic/search.h"

#include "broker/storage/log/managed_tiers.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/local_search.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

static void step(struct broker_search *search);
static void probe(struct broker_search *search, uint64_t ordinal);

enum { DAMAGED_MAX = 100 };

// The entry at `at` has no time, because it is damaged, or its ledger is lost or in tiered storage.
// A later entry decides instead: the next one if only `at` is damaged, else the first one of the
// next ledger. If that one is not in question, `at` becomes the upper bound: an entry without a
// time never counts as older than its neighbours.
static void pass_by(struct broker_search *search, uint64_t at, rt_err err) {
    const struct broker_ledger_list *spans = managed_ledger_spans(search->topic->log);
    const struct proto_ml_position position = broker_position_of(spans, at);
    const struct broker_ledger_span *span = broker_ledger_list_find(spans, position.ledger);
    uint64_t next = span ? span->before + span->entries + 1 : at;
    bool is_damaged = err == RT_ECORRUPT || err == RT_EPROTO;
    if (err != RT_ENOTFOUND && !search->damaged++)
        rt_log_error("broker",
                     "a search by time passes by an entry that cannot be read topic=%s "
                     "entry=%lld:%lld err=%s",
                     search->topic->full, (long long)position.ledger, (long long)position.entry,
                     rt_err_name(err));
    if (is_damaged && search->damaged < DAMAGED_MAX) next = at + 1;
    if (next > at && next < search->high) return probe(search, next);
    search->high = at;
    step(search);
}

// Decides only about the probed entry. So the search takes the same way as one that reads each
// entry, and has the same result if the times do not ascend.
static bool time_suffices(struct managed_read *read, const struct managed_outline *outline) {
    struct broker_search *search = rt_container_of(read, struct broker_search, read);
    if (outline->latest_ms < search->time_ms)
        search->low = read->first;
    else if (outline->earliest_ms >= search->time_ms)
        search->high = read->first;
    else
        return false;
    return true;
}

static void on_read(struct managed_read *read, rt_err err) {
    struct broker_search *search = rt_container_of(read, struct broker_search, read);
    struct broker_entry_facts facts;
    uint64_t at = read->first;
    if (!err && !read->count) return step(search);
    bool is_trimmed = at <= broker_ledger_list_first(managed_ledger_spans(search->topic->log));
    if (!err) err = broker_entry_facts(rt_slice_bytes(read->entries[0].payload), &facts);
    managed_read_fini(read);
    if (is_trimmed || (!err && facts.publish_ms < search->time_ms))
        search->low = at;
    else if (!err)
        search->high = at;
    else if (err == RT_ENOTFOUND || err == RT_EPROTO || err == RT_ECORRUPT ||
             err == RT_EUNSUPPORTED)
        return pass_by(search, at, err);
    else
        search->err = err;
    step(search);
}

static void probe(struct broker_search *search, uint64_t ordinal) {
    search->read =
        (struct managed_read){.first = ordinal, .count_max = 1, .suffices = time_suffices};
    managed_ledger_read(search->topic->log, &search->read, on_read);
}

static void finish(struct rt_task *task) {
    struct broker_search *search = rt_container_of(task, struct broker_search, task);
    struct broker_topic *topic = search->topic;
    search->ordinal = search->err ? search->low + 1 : search->high;
    search->done(search);
    broker_topic_drop(topic);
}

static void step(struct broker_search *search) {
    if (search->err || search->low + 1 >= search->high) {
        rt_task_init(&search->task, finish, "broker.search");
        rt_defer(search->topic->loop, &search->task);
        return;
    }
    probe(search, search->low + (search->high - search->low) / 2);
}

void broker_search_time(struct broker_topic *topic, struct broker_search *search, uint64_t time_ms,
                        broker_search_done_fn *done) {
    const struct broker_ledger_list *spans = managed_ledger_spans(topic->log);
    *search = (struct broker_search){.done = done,
                                     .topic = topic,
                                     .time_ms = time_ms,
                                     .low = broker_ledger_list_first(spans),
                                     .high = broker_ledger_list_last(spans) + 1};
    broker_topic_hold(topic);
    step(search);
}

// OLDER ENTRIES, one after another

enum { OLDER_COUNT = 100, OLDER_BYTES = 1 << 20 };

static void on_older(struct managed_read *read, rt_err err);

static void older_finish(struct rt_task *task) {
    struct broker_search *search = rt_container_of(task, struct broker_search, task);
    struct broker_topic *topic = search->topic;
    search->done(search);
    broker_topic_drop(topic);
}

static bool older_suffices(struct managed_read *read, const struct managed_outline *outline) {
    struct broker_search *search = rt_container_of(read, struct broker_search, read);
    if (outline->latest_ms >= search->time_ms) return false;
    search->ordinal = search->low = read->first + outline->behind;
    return true;
}

static void older_step(struct broker_search *search, bool is_over) {
    struct broker_topic *topic = search->topic;
    bool is_enough = search->enough && search->ordinal - search->from >= search->enough;
    if (is_over || is_enough || topic->state != BROKER_TOPIC_READY ||
        search->low >= broker_ledger_list_last(managed_ledger_spans(topic->log))) {
        rt_task_init(&search->task, older_finish, "broker.search");
        rt_defer(topic->loop, &search->task);
        return;
    }
    unsigned count =
        search->enough && search->enough < OLDER_COUNT ? (unsigned)search->enough : OLDER_COUNT;
    search->read = (struct managed_read){.first = search->low + 1,
                                         .count_max = count,
                                         .size_max = OLDER_BYTES,
                                         .suffices = older_suffices};
    managed_ledger_read(topic->log, &search->read, on_older);
}

// Returns false at an entry that is not older.
static bool older_take(struct broker_search *search, const struct managed_read *read) {
    for (unsigned i = 0; i < read->count; i++) {
        struct broker_entry_facts facts;
        rt_err err = broker_entry_facts(rt_slice_bytes(read->entries[i].payload), &facts);
        if (!err && facts.publish_ms >= search->time_ms) return false;
        search->low = read->first + i;
        if (!err) search->ordinal = search->low;
    }
    return true;
}

static void on_older(struct managed_read *read, rt_err err) {
    struct broker_search *search = rt_container_of(read, struct broker_search, read);
    bool is_over = !err && !older_take(search, read);
    if (err == RT_ENOTFOUND && read->gone > search->low) {
        search->low = read->gone;
        err = RT_OK;
    } else if (err == RT_ECORRUPT && search->damaged < DAMAGED_MAX) {
        search->damaged++;
        search->low++;
        err = RT_OK;
    }
    search->err = err;
    managed_read_fini(read);
    older_step(search, is_over || err);
}

struct page_wait {
    struct managed_page_fetch fetch;
    struct broker_search *search;
    bool avoids_store;
};

static void closed_pass(struct broker_search *search, bool avoids_store);

static void on_page(struct managed_page_fetch *fetch, rt_err err) {
    const struct page_wait wait = *rt_container_of(fetch, struct page_wait, fetch);
    rt_free(rt_container_of(fetch, struct page_wait, fetch));
    wait.search->err = err;
    if (err) return older_step(wait.search, true);
    closed_pass(wait.search, wait.avoids_store);
}

// The entries of ledgers that were closed before the time are older, and need not be read.
static void closed_pass(struct broker_search *search, bool avoids_store) {
    struct managed_ledger *log = search->topic->log;
    uint64_t closed;
    const struct broker_page *page = managed_ledger_closed_before(log, search->time_ms, &closed);
    if (closed > search->ordinal) search->low = search->ordinal = closed;
    if (!page || search->low >= managed_page_end(log, page))
        return older_step(search,
                          avoids_store && managed_ledger_reads_tiered(log, search->low + 1));
    struct page_wait *wait = RT_NEW(struct page_wait);
    wait->search = search;
    wait->avoids_store = avoids_store;
    managed_page_fetch(log, &wait->fetch, page, on_page);
}

static void older_init(struct broker_topic *topic, struct broker_search *search, uint64_t from,
                       uint64_t time_ms, uint64_t enough, broker_search_done_fn *done) {
    *search = (struct broker_search){.done = done,
                                     .topic = topic,
                                     .time_ms = time_ms,
                                     .from = from,
                                     .enough = enough,
                                     .ordinal = from,
                                     .low = from};
    broker_topic_hold(topic);
}

void broker_search_older(struct broker_topic *topic, struct broker_search *search, uint64_t from,
                         uint64_t time_ms, uint64_t enough, broker_search_done_fn *done) {
    older_init(topic, search, from, time_ms, enough, done);
    closed_pass(search, false);
}

void broker_search_older_locally(struct broker_topic *topic, struct broker_search *search,
                                 uint64_t from, uint64_t time_ms, uint64_t enough,
                                 broker_search_done_fn *done) {
    older_init(topic, search, from, time_ms, enough, done);
    closed_pass(search, true);
}

// OTHER SEARCHES

static void on_entry(struct managed_read *read, rt_err err) {
    struct broker_search *search = rt_container_of(read, struct broker_search, read);
    struct broker_topic *topic = search->topic;
    struct broker_entry_facts facts;
    if (!err) err = broker_entry_facts(rt_slice_bytes(read->entries[0].payload), &facts);
    search->time_ms = err ? 0 : facts.publish_ms;
    search->err = err;
    managed_read_fini(read);
    search->done(search);
    broker_topic_drop(topic);
}

void broker_search_entry(struct broker_topic *topic, struct broker_search *search, uint64_t ordinal,
                         broker_search_done_fn *done) {
    *search = (struct broker_search){.done = done, .topic = topic, .ordinal = ordinal};
    search->read = (struct managed_read){.first = ordinal, .count_max = 1};
    broker_topic_hold(topic);
    managed_ledger_read(topic->log, &search->read, on_entry);
}

// Counts runs of unacknowledged entries as a whole.
uint64_t broker_search_open(const struct broker_acks *acks, uint64_t last, uint64_t n) {
    uint64_t found = 0, first = broker_acks_next_open(acks, acks->done + 1);
    while (n && first <= last) {
        uint64_t end = broker_acks_next_acked(acks, first);
        if (!end || end > last) end = last + 1;
        if (end - first >= n) return first + n - 1;
        n -= end - first;
        found = last;
        first = broker_acks_next_open(acks, end);
    }
    return found;
}
