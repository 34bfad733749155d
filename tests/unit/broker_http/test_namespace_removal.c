// Deleting a namespace while a broker creates a system topic in it. The test answers instead of the
// metadata service.
#include <criterion/criterion.h>
#include <string.h>

#include "broker/http/namespaces/namespace_call.h"
#include "broker/service/manage/table_edits.h"

void __wrap_admin_list(struct admin_call *call, admin_step *next);
void __real_admin_list(struct admin_call *call, admin_step *next);
void __wrap_admin_delete(struct admin_call *call, admin_step *next);
void __real_admin_delete(struct admin_call *call, admin_step *next);
void __wrap_admin_update(struct admin_call *call, admin_change *change, admin_step *next);
void __real_admin_update(struct admin_call *call, admin_change *change, admin_step *next);
struct broker_tables *__wrap_broker_service_tables(const struct broker_service *service);
struct broker_tables *__real_broker_service_tables(const struct broker_service *service);
void __wrap_broker_table_edit_start(struct broker_table_edit *edit, struct broker_tables *tables);
void __real_broker_table_edit_start(struct broker_table_edit *edit, struct broker_tables *tables);

static struct namespace_call self;
static bool is_marked, has_topic, is_end_stored, owner_lags;
static unsigned busy, ended;  // refused deletions that are left; calls of on_removed
static rt_err result, root_err;

static bool is_ours(const struct admin_call *call) {
    return call == &self.topic.call;
}

void __wrap_admin_list(struct admin_call *call, admin_step *next) {
    static struct rt_bytes topic = RT_BYTES_LITERAL("orders");
    if (!is_ours(call)) return __real_admin_list(call, next);
    bool is_found = has_topic && strcmp(call->steps.path, "/managed-ledgers/t/n/persistent") == 0;
    call->steps.record.names = &topic;
    call->steps.record.name_count = is_found;
    next(call, is_found ? RT_OK : RT_ENOTFOUND);
}

void __wrap_admin_delete(struct admin_call *call, admin_step *next) {
    if (!is_ours(call)) return __real_admin_delete(call, next);
    cr_expect(is_marked);
    has_topic |= owner_lags && strcmp(call->steps.path, "/namespace/t/n") == 0;
    if (has_topic && strcmp(call->steps.path, "/managed-ledgers/t/n/persistent") == 0)
        return next(call, RT_EBUSY);
    next(call, busy && busy-- ? RT_EBUSY : RT_OK);
}

void __wrap_admin_update(struct admin_call *call, admin_change *change, admin_step *next) {
    if (!is_ours(call)) return __real_admin_update(call, change, next);
    json_t *record = json_object();
    cr_expect(change(call, record));
    const bool is_space = strcmp(call->steps.path, "/admin/policies/t/n") == 0;
    if (is_space) is_marked = json_is_true(json_object_get(record, "deleted"));
    json_decref(record);
    next(call, is_space ? RT_OK : root_err);
}

struct broker_tables *__wrap_broker_service_tables(const struct broker_service *service) {
    return service ? __real_broker_service_tables(service) : NULL;
}

void __wrap_broker_table_edit_start(struct broker_table_edit *edit, struct broker_tables *tables) {
    if (edit != &self.end_edit) return __real_broker_table_edit_start(edit, tables);
    is_end_stored = true;
    edit->done(edit, RT_OK);
}

static void on_removed(struct admin_call *call, rt_err err) {
    (void)call;
    ended++;
    result = err;
}

static rt_err removal(unsigned refusals, bool is_used) {
    static struct broker_config config;
    static const struct broker_admin_site site = {.config = &config};
    struct rt_arena arena = {0};
    self = (struct namespace_call){
        .topic.call = {.site = &site, .arena = &arena, .steps.arena = &arena},
        .tenant = "t",
        .space = "n"};
    busy = refusals;
    has_topic = is_used;
    is_marked = is_end_stored = false;
    ended = 0;
    namespace_remove(&self, false, on_removed);
    cr_expect_eq(ended, 1);
    rt_arena_fini(&arena);
    return result;
}

Test(broker_namespace_removal, begins_again_if_a_record_has_new_children) {
    cr_expect_eq(removal(0, false), RT_OK);
    cr_expect_eq(removal(3, false), RT_OK);
    cr_expect(is_marked);
    cr_expect(is_end_stored);
}

Test(broker_namespace_removal, goes_on_if_other_deletions_keep_writing_the_roots) {
    root_err = RT_EAGAIN;
    cr_expect_eq(removal(0, false), RT_OK);
    root_err = RT_ETIMEDOUT;
    cr_expect_eq(removal(0, false), RT_ETIMEDOUT);
}

Test(broker_namespace_removal, does_not_mark_a_namespace_with_topics) {
    cr_expect_eq(removal(0, true), RT_EBUSY);
    cr_expect_not(is_marked);
    cr_expect_not(is_end_stored);
}

Test(broker_namespace_removal, removes_the_mark_when_it_gives_up) {
    cr_expect_eq(removal(1000, false), RT_EBUSY);
    cr_expect_not(is_marked);
}

Test(broker_namespace_removal, finds_a_topic_that_an_owner_has_created_before_it_saw_the_mark) {
    owner_lags = true;
    cr_expect_eq(removal(0, false), RT_EBUSY);
    cr_expect_not(is_end_stored);
}
