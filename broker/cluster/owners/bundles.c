#include "broker/cluster/owners/bundles.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "runtime/digest/crc32.h"

enum { BUNDLES_MAX = 65536, BOUNDARY_SIZE = 16 };

// NUMBERS as "0x0123abcd". Without sscanf, because this runs for every lookup and for every bundle
// when the load is measured.

enum { NUMBER_SIZE = 10 };

static bool number_read(const char *text, uint32_t *number) {
    uint32_t value = 0;
    if (memcmp(text, "0x", 2) != 0) return false;
    for (unsigned i = 2; i < NUMBER_SIZE; i++) {
        char digit = text[i];
        bool is_decimal = digit >= '0' && digit <= '9';
        char letter = (char)(digit | 0x20);
        if (!is_decimal && (letter < 'a' || letter > 'f')) return false;
        value = value << 4 | (uint32_t)(is_decimal ? digit - '0' : letter - 'a' + 10);
    }
    *number = value;
    return true;
}

// RANGES

uint32_t broker_bundle_hash(struct rt_bytes full_name) {
    return rt_crc32(0, full_name);
}

bool broker_range_has(const struct broker_range *range, struct rt_bytes full_name) {
    uint32_t hash = broker_bundle_hash(full_name);
    return hash >= range->low && (hash < range->high || range->high == UINT32_MAX);
}

void broker_range_print(const struct broker_range *range, char text[BROKER_RANGE_TEXT_SIZE]) {
    snprintf(text, BROKER_RANGE_TEXT_SIZE, "0x%08" PRIx32 "_0x%08" PRIx32, range->low, range->high);
}

bool broker_range_parse(const char *text, struct broker_range *range) {
    return strlen(text) == 2 * NUMBER_SIZE + 1 && number_read(text, &range->low) &&
           text[NUMBER_SIZE] == '_' && number_read(text + NUMBER_SIZE + 1, &range->high);
}

// BOUNDARIES

static json_t *boundary_new(uint32_t at) {
    char text[BOUNDARY_SIZE];
    snprintf(text, sizeof(text), "0x%08" PRIx32, at);
    return json_string(text);
}

static bool boundary_of(const json_t *item, uint32_t *at) {
    const char *text = json_string_value(item);
    return text && strlen(text) == NUMBER_SIZE && number_read(text, at);
}

json_t *broker_bundles_new(uint32_t count) {
    json_t *boundaries = json_array();
    for (uint64_t i = 0; i <= count; i++) {
        uint64_t at = i == count ? UINT32_MAX : i * ((UINT64_C(1) << 32) / count);
        json_array_append_new(boundaries, boundary_new((uint32_t)at));
    }
    return json_pack("{s:o, s:i}", "boundaries", boundaries, "numBundles", (int)count);
}

json_t *broker_bundles_normalize(const json_t *given, int64_t standard) {
    const json_t *boundaries = json_object_get(given, "boundaries");
    const json_t *count = json_object_get(given, "numBundles");
    size_t size = json_array_size(boundaries);
    uint32_t before = 0, at = 0;
    if (size == 0) {
        int64_t wanted = json_is_integer(count) ? json_integer_value(count) : standard;
        if (wanted == 0) wanted = standard;
        return wanted > 0 && wanted <= BUNDLES_MAX ? broker_bundles_new((uint32_t)wanted) : NULL;
    }
    if (size < 2 || size > BUNDLES_MAX) return NULL;
    for (size_t i = 0; i < size; i++) {
        if (!boundary_of(json_array_get(boundaries, i), &at)) return NULL;
        if (i == 0 ? at != 0 : at <= before) return NULL;
        before = at;
    }
    if (at != UINT32_MAX) return NULL;
    // A copy, because the caller may split a bundle.
    return json_pack("{s:o, s:i}", "boundaries", json_copy((json_t *)boundaries), "numBundles",
                     (int)size - 1);
}

size_t broker_bundles_count(const json_t *bundles) {
    size_t size = json_array_size(json_object_get(bundles, "boundaries"));
    return size ? size - 1 : 0;
}

bool broker_bundle_at(const json_t *bundles, size_t at, struct broker_range *range) {
    const json_t *boundaries = json_object_get(bundles, "boundaries");
    return boundary_of(json_array_get(boundaries, at), &range->low) &&
           boundary_of(json_array_get(boundaries, at + 1), &range->high);
}

bool broker_bundle_of(const json_t *bundles, uint32_t hash, struct broker_range *range) {
    size_t low = 0, high = broker_bundles_count(bundles);
    while (low + 1 < high) {
        size_t middle = low + (high - low) / 2;
        if (!broker_bundle_at(bundles, middle, range)) return false;
        if (range->low <= hash)
            low = middle;
        else
            high = middle;
    }
    return high && broker_bundle_at(bundles, low, range);
}

bool broker_bundles_have(const json_t *bundles, const struct broker_range *range) {
    struct broker_range found = {0, 0};
    return broker_bundle_of(bundles, range->low, &found) && found.low == range->low &&
           found.high == range->high;
}

bool broker_bundles_split(json_t *bundles, uint32_t at) {
    json_t *boundaries = json_object_get(bundles, "boundaries");
    size_t count = broker_bundles_count(bundles);
    struct broker_range range = {0, 0};
    for (size_t i = 0; i < count; i++) {
        if (!broker_bundle_at(bundles, i, &range) || range.low == at) return false;
        if (at >= range.high) continue;
        json_array_insert_new(boundaries, i + 1, boundary_new(at));
        json_object_set_new(bundles, "numBundles", json_integer((json_int_t)count + 1));
        return true;
    }
    return false;
}
