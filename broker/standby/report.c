// The status of a pair for readers without its key: the console, and Prometheus.
#include "broker/standby/pair_internal.h"
#include "broker/standby/verdict.h"
#include "runtime/metrics/metrics.h"

void standby_report_reply(struct rt_http_request *request, json_t *status) {
    struct rt_buf text = {0};
    standby_verdict_add(status);
    rt_json_print(status, &text);
    rt_http_reply(request, 200, "application/json", rt_buf_bytes(&text));
    rt_buf_fini(&text);
    json_decref(status);
}

void standby_pair_report(struct standby_pair *pair, struct rt_http_request *request) {
    if (pair->leads || (pair->is_known && pair->stored.state == STANDBY_UNPAIRED))
        return standby_report_reply(request, standby_pair_status(pair));
    if (pair->closed || !pair->leader_url[0])
        return rt_http_reply_reason(request, 503, "No broker leads at the moment; try again");
    standby_report_relay(pair, request);
}

// METRICS

// The value follows.
static void gauge_begin(struct rt_buf *out, const char *name, const char *help,
                        const struct rt_buf *labels) {
    rt_buf_print(out, "# HELP %s %s\n# TYPE %s gauge\n%s{%s} ", name, help, name, name,
                 (const char *)labels->data);
}

static void gauges_print(const json_t *status, struct rt_buf *labels, struct rt_buf *out) {
    const json_t *age = json_object_get(json_object_get(status, "cut"), "ageMs");
    const json_t *behind = json_object_get(status, "bytesBehind");
    const bool is_waiting = json_is_true(json_object_get(status, "isWaiting"));
    gauge_begin(out, "geminga_standby_cut_age_seconds",
                "Age of the standby's last complete cut; +Inf: there is none", labels);
    if (age)
        rt_buf_print(out, "%.3f\n", json_number_value(age) / 1000);
    else
        rt_buf_print(out, "+Inf\n");
    gauge_begin(out, "geminga_standby_behind_bytes",
                "Bytes that the standby lacks of the cut that it copies; NaN: not known", labels);
    if (json_is_integer(behind))
        rt_buf_print(out, "%" JSON_INTEGER_FORMAT "\n", json_integer_value(behind));
    else
        rt_buf_print(out, "NaN\n");
    gauge_begin(out, "geminga_standby_problem",
                "1 if a standby lacks a recent cut or a bookie; geminga region status says why",
                labels);
    rt_buf_print(out, "%d\n", *rt_json_text_of(status, "problem") != '\0');
    rt_metric_label(labels, "standby_role",
                    rt_bytes_of(is_waiting ? "waiting" : rt_json_text_of(status, "role")));
    gauge_begin(out, "geminga_standby_role", "1 for the role of this cluster in its pair", labels);
    rt_buf_print(out, "1\n");
}

void standby_pair_metrics_print(const struct standby_pair *pair, struct rt_buf *out) {
    if (!pair->leads || pair->stored.state == STANDBY_UNPAIRED) return;
    struct rt_buf labels = {0};
    json_t *status = standby_pair_status(pair);
    standby_verdict_add(status);
    rt_metric_label(&labels, "cluster", rt_bytes_of(pair->options.config->cluster));
    gauges_print(status, &labels, out);
    rt_buf_fini(&labels);
    json_decref(status);
}
