#include "runtime/machine.h"

#include "runtime/backend.h"

void rt_machine_budgets_init(struct rt_machine *machine, size_t flight_bytes, size_t state_bytes) {
    const size_t login_min = 4 << 20;
    size_t login_bytes = flight_bytes / 8 > state_bytes / 16 ? flight_bytes / 8 : state_bytes / 16;
    rt_budget_init(&machine->budget, "memory", flight_bytes);
    rt_budget_init(&machine->state_budget, "state", state_bytes);
    rt_budget_init(&machine->login_budget, "login",
                   login_bytes > login_min ? login_bytes : login_min);
    pthread_mutex_init(&machine->accounts.lock, NULL);
}

uint64_t rt_machine_wall_ns(const struct rt_machine *machine) {
    return machine->backend->wall_ns(machine);
}

void rt_machine_entropy(struct rt_machine *machine, void *memory, size_t size) {
    machine->backend->entropy(machine, memory, size);
}

bool rt_machine_chance(struct rt_machine *machine, const char *point, uint32_t per_million) {
    return machine->backend->chance(machine, point, per_million);
}

const char *rt_machine_environment(const struct rt_machine *machine, const char *name) {
    return machine->backend->environment ? machine->backend->environment(machine, name) : NULL;
}
