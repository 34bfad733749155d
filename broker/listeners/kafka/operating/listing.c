#include "broker/listeners/kafka/operating/listing.h"

#include <string.h>

#include "broker/listeners/kafka/operating/group_json.h"
#include "broker/listeners/kafka/transactions/ids.h"
#include "broker/service/groups/coordinator.h"

enum { ITEMS_MAX = 20000 };  // groups, members, offsets and assigned partitions of one answer

// A listing visits one coordinator after the other. It lives on if its request is abandoned.
struct listing {
    struct broker_machine_call visit;
    struct broker_machines *machines;
    struct broker_operator_call *call;  // NULL: abandoned; only the first loop uses it
    char *space, *search;
    bool is_exact;
    const char *member;  // of the answer
    json_t *items;
    size_t room;
};

static bool group_matches_search(const struct listing *self, struct coord_group *group) {
    if (!coord_group_exists(group) || coord_group_is_of_deleted_namespace(group)) return false;
    if (self->is_exact) return rt_bytes_equal(group->name, rt_bytes_of(self->search));
    return memmem(group->name.data, group->name.size, self->search, strlen(self->search)) != NULL;
}

static void groups_list(struct broker_machine_call *visit, struct broker_machine *machine,
                        void *state) {
    struct listing *self = rt_container_of(visit, struct listing, visit);
    const struct coord_group_space *space =
        coord_machine_namespace(state, rt_bytes_of(self->space));
    (void)machine;
    struct coord_group *group = space ? space->groups : NULL;
    for (; group && self->room; group = group->hh.next) {
        if (!group_matches_search(self, group)) continue;
        self->room--;
        json_array_append_new(self->items, kafka_group_json(group, &self->room));
    }
    broker_machine_answer(visit, NULL);
}

static void transactions_list(struct broker_machine_call *visit, struct broker_machine *machine,
                              void *state) {
    struct listing *self = rt_container_of(visit, struct listing, visit);
    const struct kafka_txn_ids *ids = state;
    const struct kafka_txn_space *space = kafka_txn_space_find(ids, rt_bytes_of(self->space));
    uint64_t end_ms = broker_space_deleted_ms(ids->server->service, self->space);
    (void)machine;
    rt_list_each (node, &ids->open) {
        const struct kafka_txn_id *id = rt_container_of(node, struct kafka_txn_id, link);
        const struct broker_txn_id txn = id->state.record.txn;
        if (id->space != space || !self->room || kafka_txn_id_is_former(id, end_ms)) continue;
        self->room--;
        json_array_append_new(self->items,
                              json_pack("{s:o, s:o}", "transactionalId",
                                        rt_json_text(kafka_txn_id_name(id)), "txnId",
                                        json_sprintf("(%llu,%llu)", (unsigned long long)txn.most,
                                                     (unsigned long long)txn.least)));
    }
    broker_machine_answer(visit, NULL);
}

static void on_coordinator_visited(struct broker_machine_call *visit,
                                   const struct broker_refusal *refusal,
                                   const struct broker_location *owner) {
    struct listing *self = rt_container_of(visit, struct listing, visit);
    struct broker_operator_call *call = self->call;
    if (call && refusal && !owner)
        call->done(call, BROKER_MANAGE_UNAVAILABLE, "A coordinator is not ready", NULL);
    else if (call && ++visit->partition < visit->partitions)
        return broker_machine_call_start(self->machines, visit);
    else if (call)
        call->done(call, BROKER_MANAGE_OK, "",
                   json_pack("{s:O, s:b}", self->member, self->items, "complete", self->room > 0));
    json_decref(self->items);
    rt_free(self->space);
    rt_free(self->search);
    rt_free(self);
}

static void listing_abandon(struct broker_operator_call *call) {
    ((struct listing *)call->state)->call = NULL;
}

static void listing_start(struct broker_operator_call *call, struct listing given) {
    const char *group = json_string_value(json_object_get(call->arguments, "group"));
    const char *search =
        group ? group : json_string_value(json_object_get(call->arguments, "search"));
    struct listing *self = RT_NEW(struct listing);
    *self = (struct listing){
        .visit = {.names_partition = true, .run = given.visit.run, .done = on_coordinator_visited},
        .machines = given.machines,
        .call = call,
        .space = rt_strdup(call->space),
        .search = rt_strdup(search ? search : ""),
        .is_exact = group != NULL,
        .member = given.member,
        .items = json_array(),
        .room = ITEMS_MAX};
    call->state = self;
    call->abandon = listing_abandon;
    broker_machine_call_start(self->machines, &self->visit);
}

void kafka_listing_start_groups(struct kafka_server *server, struct broker_operator_call *call) {
    listing_start(call, (struct listing){.visit.run = groups_list,
                                         .machines = kafka_group_machines(server),
                                         .member = "groups"});
}

void kafka_listing_start_transactions(struct kafka_server *server,
                                      struct broker_operator_call *call) {
    if (!server->transaction_machines)
        return call->done(call, BROKER_MANAGE_UNSUPPORTED, "Transactions are off", NULL);
    listing_start(call, (struct listing){.visit.run = transactions_list,
                                         .machines = server->transaction_machines,
                                         .member = "transactions"});
}
