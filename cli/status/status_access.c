// Ports that need no login, as each server names them, and brokers that refuse each other.
#include <string.h>

#include "cli/status/status_findings.h"
#include "runtime/text/comma_list.h"

static bool is_all_loopback(const char *ports) {
    for (struct rt_bytes port; (port = rt_comma_list_next(&ports)).size;) {
        if (!memmem(port.data, port.size, STATUS_LOOPBACK_MARK, strlen(STATUS_LOOPBACK_MARK)))
            return false;
    }
    return true;
}

// A server for one developer, without authentication and on loopback, gets no note.
static void ports_check(const struct status_facts *facts, const char *kind, const char *name,
                        const json_t *server, json_t *notes) {
    const char *ports = json_string_value(json_object_get(server, "openPorts"));
    bool authenticates =
        strcmp(status_text_of(facts->config, "authenticationEnabled"), "true") == 0;
    if (ports && (authenticates || !is_all_loopback(ports)))
        status_finding_add(notes, "openPorts", "%s %s has ports that need no login: %s.", kind,
                           name, ports);
}

static void refusals_check(const char *id, const json_t *view, json_t *problems) {
    struct rt_buf names = {0};
    const json_t *peer;
    size_t i = 0;
    json_array_foreach(json_object_get(view, "brokers"), i, peer) {
        if (json_is_true(json_object_get(peer, "refusesLogin")))
            rt_buf_print(&names, "%s%s", names.size ? ", " : "", status_text_of(peer, "id"));
    }
    if (names.size)
        status_finding_add(problems, "brokersRefuse",
                           "Broker %s is refused by these brokers: %.*s. Dead letters, half "
                           "messages and transactions between them stall. Give all brokers one "
                           "geminga.brokerSecretFile, or a brokerClientAuthenticationPlugin whose "
                           "role is in superUserRoles.",
                           id, (int)names.size, (const char *)names.data);
    rt_buf_fini(&names);
}

void status_access_check(const struct status_facts *facts, struct status_findings *findings) {
    const char *id;
    json_t *server;
    size_t i = 0;
    json_object_foreach(facts->views, id, server) {
        refusals_check(id, server, findings->problems);
        ports_check(facts, "Broker", id, server, findings->notes);
    }
    json_array_foreach(facts->servers, i, server) {
        ports_check(facts, "Metadata server", status_text_of(server, "server"), server,
                    findings->notes);
    }
    json_array_foreach(json_object_get(facts->bookies, "bookies"), i, server) {
        ports_check(facts, "Bookie", status_text_of(server, "bookieId"), server, findings->notes);
    }
}
