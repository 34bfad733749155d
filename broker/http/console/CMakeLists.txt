# The page's files are embedded in the program, so it needs no files at run time.
set(page index.html api.js avro.js blocked.js chart.js cluster.js decode.js dialog.js dom.js format.js icon.svg
    ledgers.js live.js main.js messages.js namespaces.js notice.js permissions.js policies.js schema.js send.js session.js sign_in.js style.css
    subscription_actions.js subscription_kinds.js subscriptions.js table.js topic.js topic_names.js topic_policies.js
    amqp.js mqtt.js queue_figures.js topics.js trace.js transactions.js)
list(APPEND page message_rows.js message_search.js protobuf.js protobuf_schema.js)
list(APPEND page brokers.js cluster_map.js create_topic.js dead_letters.js history.js kafka.js overview.js summaries.js widgets.js)
list(APPEND page amqp_actions.js amqp_letters.js form.js kafka_actions.js kafka_topic.js protocol_figures.js subjects.js)
list(APPEND page health.js)
list(APPEND page region.js rules.js users.js)
set(arrays "")
set(rows "")
foreach(name IN LISTS page)
    string(MAKE_C_IDENTIFIER "${name}" array)
    string(APPEND arrays "static const uint8_t ${array}[] = {\n#embed \"${CMAKE_CURRENT_SOURCE_DIR}/page/${name}\"\n};\n")
    string(APPEND rows "    {\"${name}\", ${array}, sizeof(${array})},\n")
endforeach()
set(page_source "${CMAKE_CURRENT_BINARY_DIR}/page_files.c")
file(CONFIGURE OUTPUT "${page_source}" @ONLY CONTENT [[
#include "broker/http/console/console.h"

@arrays@
const struct console_file console_files[] = {
@rows@};
const size_t console_file_count = sizeof(console_files) / sizeof(console_files[0]);
]])
gem_library(gem_broker_console SOURCES console.c "${page_source}" DEPENDS gem_runtime)
target_sources(gem_broker_admin PRIVATE routes.c)
