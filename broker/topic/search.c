#include "broker/topic/search.h"

#include "broker/storage/log/managed_tiers.h"
#include "broker/storage/log/pages/rows.h"
#include "broker/topic/local_search.h"
#include "broker/topic/topic.h"
#include "runtime/log.h"

static void step(struct broker_search *search);
static void probe(struct broker_search *search, uint64_t ordinal);

enum { DAMAGED_MAX = 100 };

static struct broker_search *search_of(struct managed_scan *scan) {
    return rt_container_of(scan, struct broker_search, scan);
}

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
static bool on_probe_outline(struct managed_scan *scan, const struct managed_outline *outline) {
    struct broker_search *search = search_of(scan);
    if (outline->latest_ms < search->time_ms)
        search->low = scan->next++;
    else if (outline->earliest_ms >= search->time_ms)
        search->high = scan->next++;
    else
        return false;
    return true;
}

static bool is_trimmed(const struct broker_search *search, uint64_t ordinal) {
    return ordinal <= broker_ledger_list_first(managed_ledger_spans(search->topic->log));
}

static void on_probe_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_search *search = search_of(scan);
    struct broker_entry_facts facts;
    search->unread = broker_entry_facts(rt_slice_bytes(entry->payload), &facts);
    if (search->unread) return managed_scan_fail(scan, search->unread);
    if (facts.publish_ms < search->time_ms || is_trimmed(search, entry->ordinal))
        search->low = entry->ordinal;
    else
        search->high = entry->ordinal;
}

static bool on_probe_gap(struct managed_scan *scan, struct managed_gap gap) {
    search_of(scan)->unread = gap.cause;
    return false;
}

static void on_probed(struct managed_scan *scan, rt_err err) {
    struct broker_search *search = search_of(scan);
    if (err && is_trimmed(search, scan->next))
        search->low = scan->next;
    else if (search->unread)
        return pass_by(search, scan->next, search->unread);
    else
        search->err = err;
    step(search);
}

static void probe(struct broker_search *search, uint64_t ordinal) {
    static const struct managed_scan_calls calls = {.on_entry = on_probe_entry,
                                                    .on_gap = on_probe_gap,
                                                    .on_done = on_probed,
                                                    .on_outline = on_probe_outline};
    search->unread = RT_OK;
    managed_scan_once(&search->scan, search->topic->log, ordinal, 1, &calls);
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

enum { OLDER_COUNT = 100 };

static unsigned before_older_read(struct managed_scan *scan) {
    const struct broker_search *search = search_of(scan);
    const bool is_enough = search->enough && search->ordinal - search->from >= search->enough;
    if (is_enough || search->topic->state != BROKER_TOPIC_READY) return 0;
    return search->enough && search->enough < OLDER_COUNT ? (unsigned)search->enough : OLDER_COUNT;
}

static bool on_older_outline(struct managed_scan *scan, const struct managed_outline *outline) {
    struct broker_search *search = search_of(scan);
    if (outline->latest_ms >= search->time_ms) return false;
    search->ordinal = scan->next + outline->behind;
    scan->next = search->ordinal + 1;
    return true;
}

static void on_older_entry(struct managed_scan *scan, const struct managed_entry *entry) {
    struct broker_search *search = search_of(scan);
    struct broker_entry_facts facts;
    if (broker_entry_facts(rt_slice_bytes(entry->payload), &facts)) return;
    if (facts.publish_ms >= search->time_ms) return managed_scan_stop(scan);
    search->ordinal = entry->ordinal;
}

static bool on_older_gap(struct managed_scan *scan, struct managed_gap gap) {
    struct broker_search *search = search_of(scan);
    if (gap.cause != RT_ECORRUPT || search->damaged >= DAMAGED_MAX)
        return gap.cause == RT_ENOTFOUND;
    search->damaged++;
    return true;
}

static void on_older_done(struct managed_scan *scan, rt_err err) {
    struct broker_search *search = search_of(scan);
    struct broker_topic *topic = search->topic;
    search->low = scan->next - 1;
    if (err) search->err = err;
    search->done(search);
    broker_topic_drop(topic);
}

// `is_over`: the search ends without a read.
static void older_scan(struct broker_search *search, bool is_over) {
    static const struct managed_scan_calls calls = {.on_entry = on_older_entry,
                                                    .on_gap = on_older_gap,
                                                    .on_done = on_older_done,
                                                    .before_read = before_older_read,
                                                    .on_outline = on_older_outline};
    managed_scan_start(&search->scan, search->topic->log, search->low + 1,
                       is_over ? 0 : MANAGED_SCAN_END, &calls);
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
    if (err) return older_scan(wait.search, true);
    closed_pass(wait.search, wait.avoids_store);
}

// The entries of ledgers that were closed before the time are older, and need not be read.
static void closed_pass(struct broker_search *search, bool avoids_store) {
    struct managed_ledger *log = search->topic->log;
    uint64_t closed;
    const struct broker_page *page = managed_ledger_closed_before(log, search->time_ms, &closed);
    if (closed > search->ordinal) search->low = search->ordinal = closed;
    if (!page || search->low >= managed_page_end(log, page))
        return older_scan(search,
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

static void on_entry(struct managed_lookup *lookup, const struct managed_answer *answer) {
    struct broker_search *search = rt_container_of(lookup, struct broker_search, lookup);
    struct broker_topic *topic = search->topic;
    struct broker_entry_facts facts;
    const rt_err err = answer->entry
                           ? broker_entry_facts(rt_slice_bytes(answer->entry->payload), &facts)
                           : answer->err;
    search->time_ms = err ? 0 : facts.publish_ms;
    search->err = err;
    search->done(search);
    broker_topic_drop(topic);
}

void broker_search_entry(struct broker_topic *topic, struct broker_search *search, uint64_t ordinal,
                         broker_search_done_fn *done) {
    *search = (struct broker_search){.done = done, .topic = topic, .ordinal = ordinal};
    broker_topic_hold(topic);
    managed_lookup_start(&search->lookup, topic->log, ordinal, on_entry);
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
