// GET /admin/v2/brokers/metadata-servers: the metadata servers that this broker uses, with what
// each says of itself.
#include "broker/http/call/call.h"
#include "broker/service/reach/metadata_survey.h"

struct asking {
    struct admin_call call;
    struct broker_metadata_survey survey;
};

static void on_servers_queried(struct broker_metadata_survey *survey, json_t *servers,
                               struct rt_bytes damage) {
    (void)damage;
    admin_reply_json(&rt_container_of(survey, struct asking, survey)->call, servers);
}

static void get_servers(struct admin_call *call) {
    struct asking *self = rt_container_of(call, struct asking, call);
    self->survey.done = on_servers_queried;
    broker_metadata_survey_start(&self->survey, call->site->service);
}

static const struct admin_route routes[] = {
    {"GET", "/admin/v2/brokers/metadata-servers", ADMIN_SUPERUSER, get_servers,
     .call_size = sizeof(struct asking),
     .help = "Get the metadata servers, with role, version, latency and free disk space"},
};
const struct admin_table admin_metadata_servers = ADMIN_TABLE(routes);
