#include "broker/listeners/kafka/groups/offsets_topic/views.h"

#include <assert.h>

#include "broker/listeners/kafka/groups/offsets_topic/log.h"
#include "broker/service/identity/space_account.h"
#include "broker/service/space_end.h"
#include "proto/kafka/errors.h"

enum {
    KEPT_MS = 600000,  // a view without a reader, and a tombstone
    // A machine's offsets begin at its epoch, shifted left by these bits. That is enough for three
    // years at 10,000 commits a second.
    OFFSET_BITS = 40,
    EPOCH_MASK = (1 << (62 - OFFSET_BITS)) - 1
};

struct kafka_view_of_space {
    struct coord_machine *coordinator;
    struct kafka_offsets_log log;
    uint64_t end_ms;  // of the last namespace of this name
    struct rt_timer expiry;
    struct rt_account *account;  // of its tenant; held
    struct rt_charge charge;
    UT_hash_handle hh;
    char space[];
};

// RECORDS

static void commit_write_to_log(struct kafka_offsets_log *log, const struct coord_group *group,
                                struct rt_bytes name, const struct coord_stored *stored) {
    struct coord_offset offset = {0};
    coord_offset_name_decode(name, &offset);
    const struct kafka_shown_key key = {KAFKA_SHOWN_COMMIT, group->name, offset.topic,
                                        offset.partition};
    if (!stored) return kafka_offsets_log_put(log, key, NULL);
    offset = coord_stored_offset(stored, COORD_SECTION_OFFSETS);
    kafka_offsets_log_put(log, key,
                          &(struct kafka_shown_commit){offset.offset, offset.leader_epoch,
                                                       offset.metadata,
                                                       (int64_t)offset.committed_ms});
}

// Writes the group's current record with this name to the view, or a tombstone if there is none.
static void group_record_write_to_view(struct kafka_view_of_space *view,
                                       const struct coord_group *group, enum coord_section section,
                                       struct rt_bytes name) {
    const struct coord_stored *stored = coord_group_record(group, section, name);
    if (stored && stored->stored_ms <= view->end_ms) return;
    view->log.record_ms = (int64_t)(stored ? stored->stored_ms : coord_wall_ms(group->groups));
    if (section == COORD_SECTION_OFFSETS) commit_write_to_log(&view->log, group, name, stored);
    if (section < COORD_SECTION_KINDS) return;
    const struct coord_group_kind *kind = group->groups->kinds[section - COORD_SECTION_KINDS];
    if (kind && kafka_kind_calls(kind)->show)
        kafka_kind_calls(kind)->show(group, name, stored && group->kind == kind, &view->log);
}

// THE LIFE OF A VIEW

static void view_trim_and_charge_memory(struct kafka_view_of_space *view) {
    const struct coord_groups *groups = view->coordinator->groups;
    kafka_offsets_log_drop_tombstones(&view->log, (int64_t)coord_wall_ms(groups) - KEPT_MS);
    rt_charge_set(&view->charge, rt_state_budget(groups->loop, view->account),
                  sizeof(*view) + view->log.bytes);
}

static void view_free(struct kafka_view_of_space *view) {
    struct kafka_coordinator *own = view->coordinator->own;
    if (view->log.end > own->views_end) own->views_end = view->log.end;
    assert(own->views);
    HASH_DEL(own->views, view);
    kafka_offsets_log_fini(&view->log);
    rt_timer_cancel(&view->expiry);
    rt_charge_end(&view->charge);
    rt_account_drop(view->account);
    rt_free(view);
}

static void on_view_expired(struct rt_timer *timer) {
    view_free(rt_container_of(timer, struct kafka_view_of_space, expiry));
}

static void view_fill(struct kafka_view_of_space *view, const struct coord_group_space *space) {
    for (const struct coord_group *group = space->groups; group; group = group->hh.next) {
        for (enum coord_section section = 0; section < COORD_SECTIONS; section++) {
            for (const struct coord_stored *each = group->records[section]; each;
                 each = each->hh.next)
                group_record_write_to_view(view, group, section, each->name);
        }
    }
}

// Returns NULL if the tenant has no memory for it.
static struct kafka_view_of_space *view_new(struct coord_machine *coordinator,
                                            struct rt_bytes name) {
    struct kafka_server *server = coordinator->groups->context;
    struct kafka_coordinator *own = coordinator->own;
    const struct coord_group_space *space = coord_machine_namespace(coordinator, name);
    struct rt_account *account = broker_space_account(server->loop, name);
    struct rt_budget *budget = rt_state_budget(server->loop, account);
    if (!rt_budget_admits(budget,
                          sizeof(struct kafka_view_of_space) + (space ? space->charge.bytes : 0))) {
        rt_budget_count_refusal(budget);
        rt_account_drop(account);
        if (rt_log_allows(&server->log_limit, "kafka"))
            rt_log_warn("kafka", "a tenant has no memory for __consumer_offsets namespace=%.*s",
                        (int)name.size, (const char *)name.data);
        return NULL;
    }
    struct kafka_view_of_space *view = rt_alloc_zero(1, sizeof(*view) + name.size + 1);
    memcpy(view->space, name.data, name.size);
    view->coordinator = coordinator;
    view->account = account;
    view->end_ms = broker_space_deleted_ms(server->service, view->space);
    int64_t start = (int64_t)(broker_machine_epoch(coordinator->machine) & EPOCH_MASK)
                    << OFFSET_BITS;
    kafka_offsets_log_init(&view->log, start > own->views_end ? start : own->views_end);
    rt_timer_init(&view->expiry, server->loop, on_view_expired, "kafka.offsets_topic");
    HASH_ADD_KEYPTR(hh, own->views, view->space, name.size, view);
    if (space) view_fill(view, space);
    return view;
}

// A view ends with its namespace.
static struct kafka_view_of_space *view_find(struct coord_machine *coordinator,
                                             struct rt_bytes name) {
    const struct kafka_coordinator *own = coordinator->own;
    struct kafka_view_of_space *view = NULL;
    HASH_FIND(hh, own->views, name.data, name.size, view);
    if (!view || broker_space_deleted_ms(coordinator->groups->service, view->space) <= view->end_ms)
        return view;
    view_free(view);
    return NULL;
}

void kafka_views_apply_record(struct coord_machine *coordinator,
                              const struct broker_record *record) {
    const struct kafka_coordinator *own = coordinator->own;
    struct coord_record_key key;
    if (!own->views || !coord_record_key_decode(record->key, &coordinator->scratch, &key)) return;
    struct kafka_view_of_space *view = view_find(coordinator, key.space);
    if (!view) return;
    const struct coord_group *group = coord_group_open(
        coordinator, RT_BYTES(key.space.data, key.space.size + 1 + key.group.size));
    group_record_write_to_view(view, group, key.section, key.name);
    view_trim_and_charge_memory(view);
}

void kafka_views_close(struct coord_machine *coordinator) {
    const struct kafka_coordinator *own = coordinator->own;
    struct kafka_view_of_space *view, *next;
    HASH_ITER (hh, own->views, view, next) view_free(view);
}

// READING

static void offset_query_answer(struct kafka_offsets_read *read,
                                const struct kafka_offsets_log *log) {
    struct broker_offset_answer *answer = &read->answer;
    enum broker_offset_subject subject = read->query.subject;
    answer->offset = answer->timestamp = -1;
    if (subject == BROKER_OFFSET_START || subject == BROKER_OFFSET_LOCAL_START)
        answer->offset = log->start;
    if (subject == BROKER_OFFSET_END || subject == BROKER_OFFSET_CONFIRMED_END)
        answer->offset = log->end;
    if (subject != BROKER_OFFSET_AT_TIME && subject != BROKER_OFFSET_AT_LARGEST_TIME) return;
    if (subject == BROKER_OFFSET_AT_TIME && read->query.value == INT64_MAX) return;
    answer->timestamp = subject == BROKER_OFFSET_AT_TIME ? read->query.value : INT64_MAX;
    answer->offset = kafka_offsets_log_find_time(log, &answer->timestamp);
}

// An offset below the start belongs to an earlier log. It is accepted, since clients such as sarama
// would stop at an error.
static void records_read(struct kafka_offsets_read *read, const struct kafka_offsets_log *log) {
    int64_t offset = read->query.value;
    read->answer.offset = offset;
    if (offset < 0 || offset > log->end)
        read->error = PROTO_KAFKA_OFFSET_OUT_OF_RANGE;
    else if (!kafka_offsets_log_read(log, offset, read->bytes_max, read->takes_large_record,
                                     &read->batch))
        read->answer.offset = log->end;
}

static void on_leadership_confirmed(struct broker_machine_write *write,
                                    const struct broker_refusal *refusal) {
    broker_machine_answer(&rt_container_of(write, struct kafka_offsets_read, write)->call, refusal);
}

static void view_read_serve(struct broker_machine_call *call, struct broker_machine *machine,
                            void *state) {
    struct kafka_offsets_read *read = rt_container_of(call, struct kafka_offsets_read, call);
    struct kafka_view_of_space *view = view_find(state, read->space);
    if (!view) view = view_new(state, read->space);
    if (!view) {
        read->error = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
        return broker_machine_answer(call, NULL);
    }
    view_trim_and_charge_memory(view);
    rt_timer_after(&view->expiry, KEPT_MS * RT_NS_PER_MS);
    read->answer.bounds =
        (struct broker_offset_bounds){view->log.start, view->log.end, view->log.end};
    (read->fetches ? records_read : offset_query_answer)(read, &view->log);
    if (!read->error && read->query.subject != BROKER_OFFSET_CONFIRMED_END)
        return broker_machine_answer(call, NULL);
    read->write.done = on_leadership_confirmed;
    if (!broker_machine_append(machine, RT_BYTES_LITERAL("none"), NULL, 0, &read->write)) return;
    read->error = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    broker_machine_answer(call, NULL);
}

static void on_view_read(struct broker_machine_call *call, const struct broker_refusal *refusal,
                         const struct broker_location *owner) {
    struct kafka_offsets_read *read = rt_container_of(call, struct kafka_offsets_read, call);
    (void)owner;  // the client asks for Metadata
    if (refusal) read->error = PROTO_KAFKA_NOT_LEADER_OR_FOLLOWER;
    read->done(read, read->error);
}

void kafka_views_read(struct broker_machines *machines, struct kafka_offsets_read *read) {
    read->call = (struct broker_machine_call){.partition = read->partition,
                                              .names_partition = true,
                                              .run = view_read_serve,
                                              .done = on_view_read};
    broker_machine_call_start(machines, &read->call);
}
