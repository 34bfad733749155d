#include "broker/storage/objects/aws_region.h"

#include <string.h>

#include "broker/storage/objects/text.h"

enum { LABEL_MAX = 63 };

bool aws_region_is_valid(const char *region) {
    return strlen(region) <= LABEL_MAX && text_fits_host(region, "_");
}

const char *aws_region_domain(const char *region) {
    if (text_starts_with(region, "cn-")) return "amazonaws.com.cn";
    return text_starts_with(region, "eusc-") ? "amazonaws.eu" : "amazonaws.com";
}

// The label before the domain is the region (s3.eu-west-1, s3.dualstack.eu-west-1), the service
// alone (s3), or both in the old form (s3-eu-west-1). Other hosts, such as private links, serve one
// region only, and are left unchanged.
const char *aws_region_endpoint(struct rt_arena *arena, const char *endpoint, const char *region) {
    const char *host = strstr(endpoint, "://") + 3, *end = host + strcspn(host, ":/");
    const char *domain = rt_arena_print(arena, ".%s", aws_region_domain(region));
    size_t size = strlen(domain);
    if ((size_t)(end - host) <= size || !text_starts_with(end - size, domain)) return endpoint;
    end -= size;
    const char *label = end;
    while (label > host && label[-1] != '.') label--;
    bool has_service = text_starts_with(label, "s3.") || text_starts_with(label, "s3-");
    bool ends_in_digit = end[-1] >= '0' && end[-1] <= '9';  // as regions do, and "s3"
    if (!ends_in_digit) return endpoint;
    return rt_arena_print(arena, "%.*s%s%s%s", (int)(label - endpoint), endpoint,
                          has_service ? "s3." : "", region, end);
}
