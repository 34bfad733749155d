#include "broker/listeners/mqtt/core/memory.h"

#include "broker/service/identity/space_account.h"
#include "runtime/budget_reserve.h"

enum { STANDARD_BUDGET_BYTES = 256 << 20 };

size_t mqtt_buffer_size(const struct rt_loop *loop, size_t standard) {
    uint64_t budget = rt_flight_budget(loop, NULL)->limit_bytes;
    if (budget >= STANDARD_BUDGET_BYTES) return standard;
    if (budget < STANDARD_BUDGET_BYTES / MQTT_BUFFER_SHRINK_MAX)
        return standard / MQTT_BUFFER_SHRINK_MAX;
    return (size_t)(standard * budget / STANDARD_BUDGET_BYTES);
}

void mqtt_usage_open_flight_budget(struct mqtt_usage *usage, struct rt_loop *loop,
                                   struct rt_bytes space) {
    struct rt_account *account = broker_space_account(loop, space);
    *usage = (struct mqtt_usage){.account = account, .budget = rt_flight_budget(loop, account)};
}

void mqtt_usage_open_state_budget(struct mqtt_usage *usage, struct rt_loop *loop,
                                  struct rt_bytes space) {
    struct rt_account *account = broker_space_account(loop, space);
    *usage = (struct mqtt_usage){.account = account, .budget = rt_state_budget(loop, account)};
}

void mqtt_usage_close(struct mqtt_usage *usage) {
    rt_charge_end(&usage->charge);
    rt_account_drop(usage->account);
    *usage = (struct mqtt_usage){0};
}

size_t mqtt_assured_budget_fraction(const struct mqtt_usage *usage, size_t parts) {
    return rt_budget_assured(usage->budget) / parts;
}

bool mqtt_usage_admits(const struct mqtt_usage *usage, size_t more, size_t parts) {
    if (usage->bytes + more <= mqtt_assured_budget_fraction(usage, parts) ||
        rt_budget_admits(usage->budget, more))
        return true;
    rt_budget_count_refusal(usage->budget);
    return false;
}
