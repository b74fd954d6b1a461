# Scrapes three nodes on this machine, as `envelopedb cluster` and the Compose file start them.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The alert rules expect a job name that begins with envelopedb, and one job for each cluster.
  - job_name: envelopedb
    # Where there are users:
    # basic_auth:
    #   username: prometheus
    #   password_file: /etc/prometheus/envelopedb-password
    # With TLS on the HTTP port:
    # scheme: https
    # tls_config: { ca_file: /etc/prometheus/envelopedb-ca.pem }
    static_configs:
      - targets: ["127.0.0.1:9201", "127.0.0.1:9202", "127.0.0.1:9203"]
