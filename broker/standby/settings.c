// The broker's settings, for the clients of ledgers and of object storage that a pair opens.
#include "broker/config/offload.h"
#include "broker/config/stores.h"
#include "broker/standby/pair_internal.h"
#include "broker/storage/offload/storage.h"
#include "runtime/log.h"
#include "runtime/machine.h"

enum { CACHE_SHARE = 4 };

struct ledger_access_options standby_access_options(const struct standby_pair *pair,
                                                    struct rt_tls *tls) {
    const struct broker_config *config = pair->options.config;
    return (struct ledger_access_options){.servers = config->metadata,
                                          .root = broker_config_ledgers(config),
                                          .reporter = "standby",
                                          .session_timeout_ms = config->session_timeout_ms,
                                          .security = pair->security,
                                          .bookie_tls = broker_config_bookie_tls(config, tls),
                                          .ledgers.spread = broker_config_spread(config)};
}

static void allowed_offload_places_set(const struct broker_config *files, const json_t *values,
                                       struct offload_storage *offload) {
    struct offload_places places = broker_config_offload_places(files);
    const char *list =
        json_string_value(json_object_get(values, "managedLedgerOffloadOperatorPlaces"));
    if (list) places.operators = list;
    list = json_string_value(json_object_get(values, "managedLedgerOffloadTenantPlaces"));
    if (list) places.tenants = list;
    offload_storage_set_places(offload, &places);
}

void standby_offload_configure(const struct standby_pair *pair, struct rt_bytes dynamic,
                               struct offload_storage *offload) {
    const struct broker_config *files = pair->options.config;
    struct rt_machine *machine = rt_loop_machine(pair->loop);
    const struct offload_limits limits = {.cluster = files->cluster,
                                          .version = "geminga",
                                          .uploads_max = 1,
                                          .cache_bytes = machine->budget.limit_bytes / CACHE_SHARE};
    struct rt_why why = {{0}}, former_why = {{0}};
    json_t *values = NULL, *layer, *formers;
    if (rt_json_parse(dynamic, &values, NULL)) values = NULL;
    rt_loop_may_block(pair->loop);
    if (broker_stores_build_offload_layer_now(machine, files, values, &layer, &why))
        rt_log_warn("standby", "a dynamic option is not usable: %s", why.text);
    if (broker_stores_build_former_layers_now(machine, files, values, &formers, &former_why))
        rt_log_warn("standby", "a dynamic option is not usable: %s", former_why.text);
    offload_storage_configure(offload, &limits, json_object());
    offload_storage_move(offload, layer, formers);
    allowed_offload_places_set(files, values, offload);
    json_decref(values);
}
