// The HTTP server of a broker: Pulsar's admin API, lookups, health and metrics, on one port.
//
// It is opened before the broker. Until a broker is attached, requests wait a few seconds and then
// get 503; probes are answered at once. To add a route, see call.h. Loop: the one given, which is
// the broker's first.
#ifndef GEMINGA_BROKER_HTTP_CALL_ADMIN_H
#define GEMINGA_BROKER_HTTP_CALL_ADMIN_H

#include "broker/auth/auth.h"
#include "broker/config/config.h"
#include "broker/topic/topic.h"
#include "runtime/http/http.h"

struct backup_service;
struct broker_admin;
struct broker_load_manager;
struct broker_service;

// Another component of the process that answers some requests: a standalone's bookie under
// /api/v1/bookie, or the primary-standby pair under /admin/v2/standby.
struct broker_admin_guest {
    void (*answer)(struct broker_admin_guest *guest, struct rt_http_request *request);
    // Set only for the primary-standby pair. They work like standby_pair_report and
    // standby_pair_metrics_print.
    void (*report)(struct broker_admin_guest *guest, struct rt_http_request *request);
    void (*metrics_print)(struct broker_admin_guest *guest, struct rt_buf *out);
};

struct broker_admin_options {
    const char *listen;                // "tcp://0.0.0.0:8080"; NULL: only listen_tls
    const char *host;                  // advertisedAddress: the host name that clients use
    const char *version;               // `listen`, `host` and `version` are copied
    const char *listen_tls;            // "tls+tcp://0.0.0.0:8443"; NULL: none
    const struct rt_tls *tls;          // for listen_tls; borrowed while it is open
    struct broker_admin_guest *guest;  // NULL: none; borrowed while it is open
    // Posted once, when an operator asks the broker to stop; NULL: such requests are refused.
    struct rt_task *stop;
    // For bindAddresses and the keys about proxies; NULL: none of them is set. `tls` also serves
    // the HTTPS ports of bindAddresses.
    const struct broker_config *config;
};

// The broker that the API serves; borrowed while it is attached.
struct broker_admin_site {
    struct broker_service *service;  // of the same loop as `topics`
    struct broker_topics *topics;
    struct broker_owners *owners;
    struct broker_config *config;  // dynamic options change it
    const struct broker_config *files;  // what the broker has started with
    const char *cluster, *metadata;
    const struct broker_auth *auth;
    struct broker_load_manager *load_manager;  // NULL: none
    const char *service_url;                   // "pulsar://host:6650"
    const char *service_tls_url;
    struct broker_tenant_meter *tenant_meter;  // only the first loop uses it
    struct backup_service *backups;            // the same
    // "": none
    // `shards` has one site for each loop that has topics; they differ in `topics` and `config`.
    // The attached site is the first.
    const struct broker_admin_site *shards;
    unsigned shard_count;
};

rt_err broker_admin_open(struct rt_loop *loop, const struct broker_admin_options *options,
                         struct broker_admin **admin, struct rt_why *why);
uint16_t broker_admin_port(const struct broker_admin *admin);
const char *admin_web_url(const struct broker_admin *admin);      // "http://host:8080"; "": none
const char *admin_web_tls_url(const struct broker_admin *admin);  // "": none
const char *admin_any_web_url(const struct broker_admin *admin);  // the plain one if it is open
const char *admin_broker_id(const struct broker_admin *admin);    // "host:8080"

// Prints each route and the right that it needs, as rows of a Markdown table.
void broker_admin_rights_print(struct rt_buf *out);

// `guest` is borrowed; NULL: none. `hindrance` is a static string that says why no broker is
// attached, such as "standby", or NULL.
void broker_admin_set_pair(struct broker_admin *admin, struct broker_admin_guest *guest,
                           const char *hindrance);

// Also allowed after broker_admin_detach.
void broker_admin_attach(struct broker_admin *admin, const struct broker_admin_site *site);
// Records that the broker stops on purpose. Call it before the broker gives up its registration.
void broker_admin_sign_off(struct broker_admin *admin);
// Answers new requests with 503 and ends the current ones, then posts `detached`. May be called
// without an attached site.
void broker_admin_detach(struct broker_admin *admin, struct rt_task *detached);

// Call broker_admin_detach first.
void broker_admin_close(struct broker_admin *admin, struct rt_task *closed);

#endif
