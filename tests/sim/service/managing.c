#include "tests/sim/service/managing.h"

#include <stdio.h>

static void on_done(struct broker_manage_request *request) {
    struct managing *self = rt_container_of(request, struct managing, request);
    const struct broker_manage_result *result = &request->result;
    struct rt_buf text = {0};
    cr_assert(!self->is_done);
    self->error = result->error;
    self->partitions = result->partitions;
    snprintf(self->why, sizeof(self->why), "%s", result->error ? result->why : "");
    if (result->value) rt_json_print(result->value, &text);
    for (size_t i = 0; i < result->name_count; i++) rt_buf_print(&text, "%s ", result->names[i]);
    if (text.size)
        snprintf(self->text, sizeof(self->text), "%.*s", (int)text.size, (const char *)text.data);
    rt_buf_fini(&text);
    broker_manage_fini(request);
    self->is_done = true;
}

static void on_access_lost(struct broker_principal *principal, enum broker_access_loss loss,
                           struct broker_grant *grant) {
    (void)principal;
    (void)grant;
    cr_assert_fail("a principal has lost its access: %d", (int)loss);
}

void managing_start(struct managing *self) {
    struct broker_principal principal;
    struct rt_why why = {{0}};
    broker_principal_init(&principal, cluster_service(self->broker, self->loop), on_access_lost);
    if (self->token) {
        const struct broker_login login = {.method = RT_BYTES_LITERAL("token"),
                                           .data = rt_bytes_of(self->token)};
        cr_assert_eq(broker_principal_login(&principal, &login, &why), RT_OK, "%s", why.text);
    } else if (self->role) {
        broker_principal_assume(&principal, self->role, NULL);
        broker_principal_set_role_lists(&principal,
                                        (struct broker_role_lists){.client = self->role_list});
    } else if (!self->is_unknown) {
        broker_principal_assume_broker(&principal);
    }
    if (self->json) cr_assert(!rt_json_parse(rt_bytes_of(self->json), &self->request.value, &why));
    if (self->topic) self->request.topic = rt_bytes_of(self->topic);
    if (!self->request.tenant) self->request.tenant = "public";
    if (!self->request.space) self->request.space = "default";
    self->request.done = on_done;
    broker_manage_start(&self->request, &principal);
    broker_principal_fini(&principal);
    cr_assert(!self->is_done, "the request has ended before its start has returned");
}

static void start(void *managing) {
    managing_start(managing);
}

struct managing *managing_run(struct managing *self) {
    cluster_run(cluster_service(self->broker, self->loop)->loop, start, self);
    cluster_await(&self->is_done);
    return self;
}

const char *managing_partition(char name[MANAGING_NAME_SIZE], const char *local, unsigned number) {
    snprintf(name, MANAGING_NAME_SIZE, "persistent://public/default/%s-partition-%u", local,
             number);
    return name;
}

unsigned managing_load(const char *name) {
    EXPECT_OK(REQUEST(GET_PROPERTIES, .topic = name));
    return cluster_owner(name);
}

unsigned managing_load_partitions(const char *local, unsigned count) {
    char name[MANAGING_NAME_SIZE];
    unsigned of_second = 0;
    for (unsigned i = 0; i < count; i++)
        of_second += managing_load(managing_partition(name, local, i));
    return of_second;
}
