# Example configuration. The alert rules and the dashboard rely on the job name, the `cluster` label, and a scrape
# interval of at most 30 s.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: loquet
    # If the nodes use mTLS:
    # scheme: https
    # tls_config: {cert_file: loquet/cert.pem, key_file: loquet/key.pem, ca_file: loquet/ca.pem}
    static_configs:
      # The admin address of every node. Give a single server its own `cluster` label.
      - targets: ["10.0.0.1:7313", "10.0.0.2:7313", "10.0.0.3:7313"]
        labels:
          cluster: main
