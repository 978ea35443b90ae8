# An example. The rules and the dashboard count on the job's name, on the label `cluster`, and on a scrape at least
# every 30 s.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: loquet
    # Where the nodes have certificates:
    # scheme: https
    # tls_config: {cert_file: loquet/cert.pem, key_file: loquet/key.pem, ca_file: loquet/ca.pem}
    static_configs:
      # The admin address of every node. A single server is a cluster of its own.
      - targets: ["10.0.0.1:7313", "10.0.0.2:7313", "10.0.0.3:7313"]
        labels:
          cluster: main
