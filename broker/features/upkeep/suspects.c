#include "broker/features/upkeep/suspects.h"

#include <stdlib.h>

#include "runtime/sort.h"

bool broker_suspects_have(const struct broker_suspects *self, int64_t id) {
    return self->last.size &&
           bsearch(&id, self->last.data, self->last.size / sizeof(id), sizeof(id), rt_order_u64);
}

bool broker_suspects_add(struct broker_suspects *self, int64_t id) {
    rt_buf_append(&self->found, RT_BYTES(&id, sizeof(id)));
    return broker_suspects_have(self, id);
}

void broker_suspects_end_sweep(struct broker_suspects *self) {
    rt_buf_fini(&self->last);
    *self = (struct broker_suspects){.last = self->found};
    if (self->last.size)
        qsort(self->last.data, self->last.size / sizeof(int64_t), sizeof(int64_t), rt_order_u64);
}

void broker_suspects_forget(struct broker_suspects *self) {
    rt_buf_fini(&self->last);
}
