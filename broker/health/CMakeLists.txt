# The judgement of a cluster's health.
gem_library(gem_broker_health
    SOURCES access.c custody.c damage.c findings.c groups.c judge.c kinds.c memory.c protection.c reach.c records.c report.c strain.c survey.c
    DEPENDS gem_broker_base gem_runtime gem::jansson)
gem_administrative(gem_broker_health)
