global:
  scrape_interval: 15s
rule_files: [geminga.rules.yaml]
scrape_configs:
  - job_name: geminga
    static_configs:
      - targets: [meta1:8080, meta2:8080, meta3:8080]
      - targets: [bookie1:8080, bookie2:8080, bookie3:8080]
      - targets: [broker1:8080, broker2:8080, proxy:8080]
