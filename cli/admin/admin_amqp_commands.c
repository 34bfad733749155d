// The commands of the group `amqp`. For a command that admin_amqp.c runs, `body` holds the request
// path.
#include "cli/admin/admin_commands.h"

#define ROOT "/admin/v3/amqp/"
#define AT ROOT "{namespace}/"
#define IMPORT "definitions?dry-run={dry-run|flag}&skip-invalid={skip-invalid|flag}"
#define IMPORT_FLAGS "--filename/-f! --dry-run? --skip-invalid?"
#define BINDING(name, method, kind, help)                                                 \
    {                                                                                     \
        "amqp", name, method, AT "binding?source={source|path}&" kind "={" kind "|path}", \
            "{\"routing_key\":{key|text},\"arguments\":{arguments|raw}}",                 \
            "namespace=/ --source! --" kind "! --key= --arguments={}", help               \
    }

const struct admin_verb admin_amqp_verbs[] = {
    {"amqp", "stats", "GET", AT "overview", 0, "namespace=/", "Show the totals of a namespace."},
    {"amqp", "list-vhosts", 0, "amqp-list", ROOT "vhosts", "--json?",
     "List the vhosts with their namespaces."},
    {"amqp", "list-queues", 0, "amqp-list", AT "queues", "namespace=/ --json?",
     "List the queues with their counts."},
    {"amqp", "get-queue", "GET", AT "queue?name={name|path}", 0, "namespace=/ --name/-n!",
     "Show a queue with its rates and consumers."},
    {"amqp", "create-queue", "PUT", AT "queue?name={name|path}",
     "{\"durable\":true,\"arguments\":{arguments|raw}}", "namespace=/ --name/-n! --arguments={}",
     "Declare a durable queue."},
    {"amqp", "purge-queue", "DELETE", AT "contents?name={name|path}", 0, "namespace=/ --name/-n!",
     "Delete the ready messages of a queue."},
    {"amqp", "delete-queue", "DELETE",
     AT "queue?name={name|path}&if-empty={if-empty|flag}&if-unused={if-unused|flag}", 0,
     "namespace=/ --name/-n! --if-empty? --if-unused?",
     "Delete a queue with its messages and bindings."},
    {"amqp", "list-exchanges", 0, "amqp-list", AT "exchanges", "namespace=/ --json?",
     "List the exchanges."},
    {"amqp", "create-exchange", "PUT", AT "exchange?name={name|path}",
     "{\"durable\":true,\"type\":{type|text},\"arguments\":{arguments|raw}}",
     "namespace=/ --name/-n! --type=direct --arguments={}", "Declare a durable exchange."},
    {"amqp", "delete-exchange", "DELETE", AT "exchange?name={name|path}&if-unused={if-unused|flag}",
     0, "namespace=/ --name/-n! --if-unused?", "Delete an exchange with its bindings."},
    {"amqp", "list-bindings", 0, "amqp-list", AT "bindings", "namespace=/ --json?",
     "List the bindings."},
    BINDING("bind", "POST", "queue", "Bind a queue to an exchange."),
    BINDING("bind", "POST", "exchange", "Bind an exchange to another one."),
    BINDING("unbind", "DELETE", "queue", "Delete a binding of a queue."),
    BINDING("unbind", "DELETE", "exchange", "Delete a binding between exchanges."),
    {"amqp", "list-policies", 0, "amqp-list", AT "policies?operator={operator|flag}",
     "namespace=/ --operator? --json?", "List the policies of queues and exchanges."},
    {"amqp", "set-policy", "PUT", AT "policy?name={name|path}&operator={operator|flag}",
     "{\"pattern\":{pattern|text},\"definition\":{definition|raw},"
     "\"apply-to\":{apply-to|text},\"priority\":{priority|number}}",
     "namespace=/ --name/-n! --pattern! --definition! --apply-to=all --priority=0 --operator?",
     "Create or replace a policy."},
    {"amqp", "remove-policy", "DELETE", AT "policy?name={name|path}&operator={operator|flag}", 0,
     "namespace=/ --name/-n! --operator?", "Remove a policy."},
    {"amqp", "list-connections", 0, "amqp-list", AT "connections", "namespace=/ --json?",
     "List the connections of all brokers."},
    {"amqp", "close-connection", "DELETE", AT "connection?connection={connection|path}", 0,
     "namespace=/ --connection/-c!",
     "Close a connection, which requeues its unacknowledged messages."},
    {"amqp", "import", 0, "amqp-import", ROOT IMPORT, IMPORT_FLAGS,
     "Import RabbitMQ's definitions, and create a namespace for each vhost."},
    {"amqp", "import", 0, "amqp-import", AT IMPORT, "namespace " IMPORT_FLAGS,
     "Import the definitions of one vhost into a namespace."},
    {"amqp", "export", "GET", ROOT "definitions", 0, "",
     "Print the definitions of all vhosts in RabbitMQ's format."},
    {"amqp", "export", "GET", AT "definitions", 0, "namespace",
     "Print the definitions of one namespace."},
};
const size_t admin_amqp_verb_count = sizeof(admin_amqp_verbs) / sizeof(admin_amqp_verbs[0]);
