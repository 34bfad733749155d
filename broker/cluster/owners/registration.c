#include "broker/cluster/owners/registration.h"

#include <string.h>

#include "broker/cluster/placement/weights.h"
#include "broker/config/config.h"

// WRITING

static json_t *url_json(const char *url) {
    return url[0] ? json_string(url) : json_null();
}

static json_t *listener_url_json(const struct broker_listeners *listeners, struct rt_bytes name,
                                 const char *scheme) {
    struct rt_bytes url = broker_listener_url(listeners, name, scheme);
    return url.size ? json_stringn((const char *)url.data, url.size) : json_null();
}

static json_t *listeners_json(const struct broker_listeners *listeners) {
    json_t *all = json_object();
    const char *entry = listeners->list;
    while (*entry) {
        entry += strspn(entry, ", ");
        struct rt_bytes name = RT_BYTES(entry, strcspn(entry, ",: "));
        entry += strcspn(entry, ",");
        if (!name.size) continue;
        json_object_setn_new(
            all, (const char *)name.data, name.size,
            json_pack("{s:o, s:o, s:o, s:o}", "brokerServiceUrl",
                      listener_url_json(listeners, name, "pulsar"), "brokerServiceUrlTls",
                      listener_url_json(listeners, name, "pulsar+ssl"), "brokerHttpUrl",
                      listener_url_json(listeners, name, "http"), "brokerHttpsUrl",
                      listener_url_json(listeners, name, "https")));
    }
    return all;
}

static json_t *protocols_json(const struct broker_address *protocols) {
    json_t *all = json_object();
    struct rt_arena arena = {0};
    for (const struct broker_address *at = protocols; at && at->listener; at++) {
        if (at->url) json_object_set_new(all, at->listener, json_string(at->url));
        if (at->url_tls)
            json_object_set_new(all, rt_arena_print(&arena, "%s+tls", at->listener),
                                json_string(at->url_tls));
    }
    rt_arena_fini(&arena);
    return all;
}

static void record_print(json_t *value, struct rt_buf *record) {
    rt_json_print(value, record);
    json_decref(value);
}

void broker_registration_print_owner(const struct broker_registration *registration,
                                     struct rt_buf *record) {
    const struct broker_urls *urls = &registration->urls;
    record_print(json_pack("{s:o, s:o, s:o, s:o, s:b, s:o}", "nativeUrl", url_json(urls->service),
                           "nativeUrlTls", url_json(urls->service_tls), "httpUrl",
                           url_json(urls->web), "httpUrlTls", url_json(urls->web_tls), "disabled",
                           false, "advertisedListeners", listeners_json(&registration->listeners)),
                 record);
}

void broker_registration_print_report(const struct broker_registration *registration,
                                      const struct broker_load *load, struct rt_buf *record) {
    const struct broker_urls *urls = &registration->urls;
    json_t *bundles = json_array();
    for (size_t i = 0; i < load->bundle_count; i++)
        json_array_append_new(bundles, json_string(load->bundles[i]));
    json_t *report = json_pack(
        "{s:o, s:o, s:o, s:o, s:b, s:b, s:I, s:I, s:I, s:o, s:s, s:s, s:s, s:s, s:o}",
        "webServiceUrl", url_json(urls->web), "webServiceUrlTls", url_json(urls->web_tls),
        "pulsarServiceUrl", url_json(urls->service), "pulsarServiceUrlTls",
        url_json(urls->service_tls), "persistentTopicsEnabled", true, "nonPersistentTopicsEnabled",
        true, "lastUpdate", (json_int_t)load->now_ms, "startTimestamp", (json_int_t)load->began_ms,
        "numBundles", (json_int_t)load->bundle_count, "bundles", bundles, "brokerVersionString",
        load->version, "loadReportType", "LocalBrokerData", "loadManagerClassName",
        BROKER_MODULAR_MANAGER, "brokerId", registration->id, "advertisedListeners",
        listeners_json(&registration->listeners));
    if (registration->protocols && registration->protocols->listener)
        json_object_set_new(report, "protocols", protocols_json(registration->protocols));
    broker_load_report_add(report, load->usage, load->bundles, load->stats, load->bundle_count);
    if (load->pinned > 0)
        json_object_set_new(report, BROKER_LOAD_PINNED_FIELD, json_real(load->pinned));
    record_print(report, record);
}

void broker_registration_print_lookup(const struct broker_registration *registration,
                                      const char *version, uint64_t began_ms,
                                      struct rt_buf *record) {
    const struct broker_urls *urls = &registration->urls;
    record_print(json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:s, s:I, s:s, s:{}}",
                           "webServiceUrl", url_json(urls->web), "webServiceUrlTls",
                           url_json(urls->web_tls), "pulsarServiceUrl", url_json(urls->service),
                           "pulsarServiceUrlTls", url_json(urls->service_tls),
                           "advertisedListeners", listeners_json(&registration->listeners),
                           "protocols", protocols_json(registration->protocols),
                           "persistentTopicsEnabled", true, "nonPersistentTopicsEnabled", true,
                           "loadManagerClassName", BROKER_EXTENSIBLE_MANAGER, "startTimestamp",
                           (json_int_t)began_ms, "brokerVersion", version, "properties"),
                 record);
}

// READING

static const char *text_of(const json_t *record, const char *name, const char *other,
                           struct rt_arena *arena) {
    const char *text = json_string_value(json_object_get(record, name));
    if (!text && other) text = json_string_value(json_object_get(record, other));
    return text ? rt_arena_text(arena, rt_bytes_of(text)) : "";
}

bool broker_urls_read(const json_t *record, const char *listener, struct rt_arena *arena,
                      struct broker_urls *urls) {
    const json_t *own = json_object_get(json_object_get(record, "advertisedListeners"), listener);
    *urls = (struct broker_urls){text_of(record, "nativeUrl", "pulsarServiceUrl", arena),
                                 text_of(record, "nativeUrlTls", "pulsarServiceUrlTls", arena),
                                 text_of(record, "httpUrl", "webServiceUrl", arena),
                                 text_of(record, "httpUrlTls", "webServiceUrlTls", arena)};
    if (!listener[0]) return true;
    if (!own) return false;
    urls->service = text_of(own, "brokerServiceUrl", NULL, arena);
    urls->service_tls = text_of(own, "brokerServiceUrlTls", NULL, arena);
    return true;
}

bool broker_urls_read_protocol(const json_t *registration, const char *protocol,
                               struct rt_arena *arena, struct broker_urls *urls) {
    const json_t *all = json_object_get(registration, "protocols");
    urls->service = text_of(all, protocol, NULL, arena);
    urls->service_tls = text_of(all, rt_arena_print(arena, "%s+tls", protocol), NULL, arena);
    return urls->service[0] || urls->service_tls[0];
}

static const json_t *client_url_of(const json_t *record) {
    static const char *const names[] = {"nativeUrl", "pulsarServiceUrl", "nativeUrlTls",
                                        "pulsarServiceUrlTls"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const json_t *url = json_object_get(record, names[i]);
        if (json_is_string(url)) return url;
    }
    return NULL;
}

bool broker_records_are_of_same_broker(const json_t *record, const json_t *other) {
    return json_equal(client_url_of(record), client_url_of(other));
}

bool broker_urls_read_if_unambiguous(const json_t *record, struct rt_arena *arena,
                                     struct broker_urls *urls) {
    return !json_object_size(json_object_get(record, "advertisedListeners")) &&
           broker_urls_read(record, "", arena, urls);
}

struct broker_urls broker_urls_copy(const struct broker_urls *urls, struct rt_arena *arena) {
    return (struct broker_urls){.service = rt_arena_text(arena, rt_bytes_of(urls->service)),
                                .service_tls = rt_arena_text(arena, rt_bytes_of(urls->service_tls)),
                                .web = "",
                                .web_tls = ""};
}

bool broker_registration_has_left(const struct broker_registration *registration,
                                  const struct broker_urls *urls, int64_t made_ms) {
    const struct broker_urls *own = &registration->urls;
    return made_ms < registration->alone_since_ms ||
           (own->service[0] && !strcmp(urls->service, own->service)) ||
           (own->service_tls[0] && !strcmp(urls->service_tls, own->service_tls));
}
