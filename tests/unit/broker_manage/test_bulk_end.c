// Deleting the partitions of a topic that has shadow topics. The test answers instead of the
// topics and of the owners.
#include <criterion/criterion.h>

#include "broker/service/manage/bulk_end.h"
#include "broker/service/manage/management.h"
#include "broker/topic/topic.h"
#include "tests/lib/hand_machine.h"

static struct hand_machine hand;
static struct broker_topics topics;
static struct broker_topic topic;
static struct broker_management management;
static struct broker_service service;
static struct rt_arena arena;
static struct broker_name name;
static struct bulk_end bulk;
static unsigned deletions;
static bool is_over;

void __wrap_broker_topic_get(struct broker_topics *from, const struct broker_name *asked,
                             struct broker_wait *wait, bool creates);
void __wrap_broker_topic_end(struct broker_topic *ended, struct broker_ending *ending,
                             bool deletes);
bool __wrap_broker_owners_own_topic(const struct broker_owners *owners, const struct rt_loop *loop,
                                    const struct broker_ask *ask);

void __wrap_broker_topic_get(struct broker_topics *from, const struct broker_name *asked,
                             struct broker_wait *wait, bool creates) {
    (void)from;
    (void)asked;
    (void)creates;
    wait->topic = &topic;
    wait->done(wait, RT_OK);
}

void __wrap_broker_topic_end(struct broker_topic *ended, struct broker_ending *ending,
                             bool deletes) {
    (void)ended;
    deletions += deletes;
    ending->done(ending, RT_OK);
}

bool __wrap_broker_owners_own_topic(const struct broker_owners *owners, const struct rt_loop *loop,
                                    const struct broker_ask *ask) {
    (void)owners;
    (void)loop;
    (void)ask;
    return true;
}

static void on_done(struct bulk_end *ended) {
    (void)ended;
    is_over = true;
}

static void start(struct rt_task *task) {
    (void)task;
    bulk_end(&service, &arena, &bulk);
}

static rt_err delete_with(bool keeps_sources) {
    struct rt_task task;
    bulk = (struct bulk_end){.names = &name,
                             .count = 1,
                             .deletes = true,
                             .keeps_sources = keeps_sources,
                             .done = on_done};
    is_over = false;
    deletions = 0;
    hand_in_turn(&hand, start, &task);
    hand_settle(&hand);
    cr_assert(is_over);
    return bulk.err;
}

Test(broker_bulk_end, a_topic_with_shadow_topics_is_kept_unless_its_namespace_is_deleted) {
    static struct broker_service *const all[] = {&service};
    hand_machine_init(&hand, 1);
    topics.loop = hand_loop(&hand, 0);
    service = (struct broker_service){
        .loop = topics.loop, .topics = &topics, .all = all, .count = 1, .management = &management};
    cr_assert_eq(broker_name_parse(RT_BYTES_LITERAL("persistent://t/n/x-partition-0"), &name),
                 RT_OK);
    topic.settings.has_shadows = true;
    cr_expect_eq(delete_with(true), RT_EEXIST);
    cr_expect_eq(deletions, 0);
    cr_expect_eq(delete_with(false), RT_OK);
    cr_expect_eq(deletions, 1);
    topic.settings.has_shadows = false;
    cr_expect_eq(delete_with(true), RT_OK);
    cr_expect_eq(deletions, 1);
    rt_arena_fini(&arena);
    hand_machine_fini(&hand);
}
