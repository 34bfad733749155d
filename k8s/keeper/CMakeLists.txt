# The decisions of `geminga keeper`. Its calls to Kubernetes and to the metadata are in cli/.
gem_library(gem_keeper SOURCES disks.c objects.c plan.c volumes.c DEPENDS gem_runtime gem::jansson)
gem_administrative(gem_keeper)
