global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
- job_name: kubewright # each target brings its own label "job"
  basic_auth: &login
    username: prometheus
    password_file: metrics-password
  # The internal addresses of your control planes. Each lists all targets; Prometheus drops the duplicates.
  http_sd_configs:
  - {url: "http://cp1:10271/targets", basic_auth: *login}
  - {url: "http://cp2:10271/targets", basic_auth: *login}
  - {url: "http://cp3:10271/targets", basic_auth: *login}
