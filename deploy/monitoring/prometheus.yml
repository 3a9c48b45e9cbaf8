# Prometheus for Netsy on machines. On Kubernetes the chart's PodMonitor does the same.
#
# Scrape all processes of a cluster in one job with "netsy" in its name. The alerts and the dashboard identify
# a cluster by the labels cluster, namespace and job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  - job_name: netsy
    static_configs:
      - targets: # health ports of nodes, electors and compactors (NETSY_BIND_HEALTH)
          - 10.0.1.10:8080
          - 10.0.2.10:8080
          - 10.0.3.10:8080
        labels:
          cluster: prod # tells several clusters of Netsy apart
