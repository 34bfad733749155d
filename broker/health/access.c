// Findings about ports without a login, expiring certificates, and brokers that refuse each other.
// Each server reports its own ports and certificates.
#include <string.h>

#include "broker/health/findings.h"
#include "runtime/text/comma_list.h"
#include "runtime/text/time_text.h"
#include "runtime/tls/tls_expiry.h"

static bool is_all_loopback(const char *ports) {
    for (struct rt_bytes port; (port = rt_comma_list_next(&ports)).size;) {
        if (!memmem(port.data, port.size, HEALTH_LOOPBACK_MARK, strlen(HEALTH_LOOPBACK_MARK)))
            return false;
    }
    return true;
}

// Adds a note about ports that need no login, except for a developer's server: one without
// authentication, on loopback.
static void open_ports_check(const struct health_facts *facts, const char *kind, const char *name,
                             const json_t *server, json_t *notes) {
    const char *ports = json_string_value(json_object_get(server, "openPorts"));
    bool authenticates =
        strcmp(health_text_of(facts->config, "authenticationEnabled"), "true") == 0;
    if (ports && (authenticates || !is_all_loopback(ports)))
        health_finding_add(notes, "openPorts", "%s %s has ports that need no login: %s.", kind,
                           name, ports);
}

// Reports a certificate that expires. Servers that name the same file and expiry, such as the
// components of a standalone, share a finding.
static void certificate_check(const struct health_facts *facts, const char *kind, const char *name,
                              const json_t *server, json_t *told,
                              struct health_findings *findings) {
    const uint64_t notice_ms = (uint64_t)RT_TLS_EXPIRY_NOTICE_DAYS * 24 * 3600 * 1000;
    const char *text = json_string_value(json_object_get(server, "certificateEnd"));
    const char *file = text ? strchr(text, ' ') : NULL;
    uint64_t end_ms = 0;
    if (!file || rt_time_parse(RT_BYTES(text, (size_t)(file - text)), &end_ms) ||
        end_ms >= facts->now_ms + notice_ms || json_object_get(told, text))
        return;
    json_object_set_new(told, text, json_true());
    bool is_over = end_ms < facts->now_ms;
    health_finding_add(is_over ? findings->problems : findings->notes,
                       is_over ? "certificateExpired" : "certificateExpires",
                       "%s %s uses a certificate that %s at %.*s:%s. Replace the file on every "
                       "server that has it; no restart is needed.",
                       kind, name, is_over ? "has expired" : "expires", (int)(file - text), text,
                       file);
}

static void server_check(const struct health_facts *facts, const char *kind, const char *name,
                         const json_t *server, json_t *told, struct health_findings *findings) {
    open_ports_check(facts, kind, name, server, findings->notes);
    certificate_check(facts, kind, name, server, told, findings);
}

static void peer_login_refusals_check(const char *id, const json_t *view, json_t *problems) {
    struct rt_buf names = {0};
    const json_t *peer;
    size_t i = 0;
    json_array_foreach(json_object_get(view, "brokers"), i, peer) {
        if (json_is_true(json_object_get(peer, "refusesLogin")))
            rt_buf_print(&names, "%s%s", names.size ? ", " : "", health_text_of(peer, "id"));
    }
    if (names.size)
        health_finding_add(problems, "brokersRefuse",
                           "Broker %s is refused by these brokers: %.*s. Dead letters, half "
                           "messages and transactions between them stall. Give all brokers one "
                           "geminga.brokerSecretFile, or a brokerClientAuthenticationPlugin whose "
                           "role is in superUserRoles.",
                           id, (int)names.size, (const char *)names.data);
    rt_buf_fini(&names);
}

void health_access_check(const struct health_facts *facts, struct health_findings *findings) {
    const char *id;
    json_t *server, *told = json_object();
    size_t i = 0;
    json_object_foreach(facts->views, id, server) {
        peer_login_refusals_check(id, server, findings->problems);
        server_check(facts, "Broker", id, server, told, findings);
    }
    json_array_foreach(facts->servers, i, server) {
        server_check(facts, "Metadata server", health_text_of(server, "server"), server, told,
                     findings);
    }
    json_array_foreach(json_object_get(facts->bookies, "bookies"), i, server) {
        server_check(facts, "Bookie", health_text_of(server, "bookieId"), server, told, findings);
    }
    json_decref(told);
}
