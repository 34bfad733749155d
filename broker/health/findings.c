#include "broker/health/findings.h"

#include <stdarg.h>

#include "runtime/escape.h"

json_t *health_finding_add(json_t *list, const char *kind, const char *format, ...) {
    va_list args;
    va_start(args, format);
    json_t *value = json_vsprintf(format, args);  // NULL if it is not UTF-8
    va_end(args);
    json_t *finding =
        json_pack("{s:s, s:o}", "kind", kind, "text", value ? value : json_string(kind));
    json_array_append_new(list, finding);
    return finding;
}

void health_why_command_add(json_t *finding, const char *topic, const char *subscription) {
    struct rt_buf command = {0};
    rt_buf_print(&command, "geminga admin topics why-blocked ");
    rt_escape_shell_word(&command, rt_bytes_of(topic));
    rt_buf_print(&command, " -s ");
    rt_escape_shell_word(&command, rt_bytes_of(subscription));
    json_object_set_new(finding, "command", json_stringn((const char *)command.data, command.size));
    rt_buf_fini(&command);
}
