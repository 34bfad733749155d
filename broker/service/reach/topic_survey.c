#include "broker/service/reach/topic_survey.h"

#include "broker/storage/log/fencing.h"
#include "broker/storage/log/managed_stats.h"
#include "broker/topic/topic.h"

// A task that visits one loop after the other.
struct topic_survey {
    struct reach_topics *owner;  // belongs to the first loop; NULL: the result is not wanted
    struct broker_service *first;
    uint64_t stalled_ns;
    unsigned index;
    struct reach_topic_facts facts;
    struct rt_arena arena;
    struct rt_task task;
};

static void on_survey_returned(struct rt_task *task) {
    struct topic_survey *survey = rt_container_of(task, struct topic_survey, task);
    struct broker_service *first = survey->first;
    if (survey->owner) {
        survey->owner->survey = NULL;
        survey->owner->done(survey->owner, &survey->facts);
    }
    rt_arena_fini(&survey->arena);
    rt_free(survey);
    broker_service_unref(first);
}

static void replicas_add(struct topic_survey *survey, const struct managed_ledger *log) {
    struct reach_topic_facts *facts = &survey->facts;
    int64_t id = 0;
    const struct proto_ledger_metadata *ledger = managed_ledger_current(log, &id);
    if (!ledger) return;
    const struct rt_bytes *bookies = ledger->segments[ledger->segment_count - 1].bookies;
    for (uint32_t i = 0; i < ledger->ensemble_size && facts->replica_count < REACH_REPLICAS_MAX;
         i++)
        facts->replicas[facts->replica_count++] = (struct reach_replica){
            id, rt_arena_copy(&survey->arena, bookies[i]), managed_ledger_is_fenced(log)};
}

static void topics_inspect(struct topic_survey *survey, const struct broker_service *service) {
    if (broker_service_is_stopping(service)) return;
    for (const struct broker_topic *topic = service->topics->items; topic; topic = topic->hh.next) {
        if (topic->state != BROKER_TOPIC_READY || !topic->log) continue;
        survey->facts.has_stalled |= managed_ledger_stalled_ns(topic->log) >= survey->stalled_ns;
        if (survey->facts.replica_count < REACH_REPLICAS_MAX) replicas_add(survey, topic->log);
    }
}

static void loop_visit(struct rt_task *task) {
    struct topic_survey *survey = rt_container_of(task, struct topic_survey, task);
    const struct broker_service *first = survey->first;
    topics_inspect(survey, first->all[survey->index++]);
    bool is_over = survey->index == first->count;
    rt_task_init(task, is_over ? on_survey_returned : loop_visit, "broker.topic_survey");
    rt_post(first->all[is_over ? 0 : survey->index]->loop, task);
}

void reach_topics_inspect(struct reach_topics *self) {
    if (self->survey) return;
    struct topic_survey *survey = self->survey = RT_NEW(struct topic_survey);
    survey->owner = self;
    survey->first = self->first;
    survey->stalled_ns = self->stalled_ns;
    broker_service_ref(self->first);
    loop_visit(&survey->task);
}

void reach_topics_abandon(struct reach_topics *self) {
    if (self->survey) self->survey->owner = NULL;
    self->survey = NULL;
}
