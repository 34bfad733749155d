// Checks on a real server what tests/unit/broker_objects/claims.h lists. Prints a line for each
// claim: "ok CLAIM" or "failed CLAIM: CONDITION: ERROR". Credentials come from the environment.
//
// Usage: object_client DRIVER ENDPOINT BUCKET [REGION]
#include <stdio.h>
#include <string.h>

#include "tests/unit/broker_objects/claims.h"

static struct user user;

static bool claims_check(void) {
    bool all_hold = true;
    for (size_t i = 0; i < claim_count; i++) {
        bool holds = claims[i].holds(&user);
        if (holds) {
            printf("ok %s\n", claims[i].name);
        } else {
            printf("failed %s: %s: %s\n", claims[i].name, user.failed, user.why.text);
        }
        all_hold &= holds;
    }
    return all_hold;
}

int main(int argc, char **argv) {
    if (argc < 4) {
        fprintf(stderr, "usage: object_client DRIVER ENDPOINT BUCKET [REGION]\n");
        return 2;
    }
    const struct object_store_settings settings = {.driver = argv[1],
                                                   .endpoint = argv[2],
                                                   .bucket = argv[3],
                                                   .region = argc > 4 ? argv[4] : NULL,
                                                   .part_bytes = CLAIM_PART,
                                                   .wait_timeout_ms = 5000};
    user_start_real(&user);
    if (user_open(&user, &settings)) {
        printf("failed to open: %s\n", user.why.text);
        user_stop(&user);
        return 1;
    }
    bool all_hold = claims_check();
    user_stop(&user);
    return all_hold ? 0 : 1;
}
