apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: loquet
spec:
  # The rules in deploy/prometheus rely on job="loquet" and on the `cluster` label.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/name: loquet, app.kubernetes.io/component: peers}
  endpoints:
    - port: admin
      path: /metrics
      interval: 15s
      scheme: https
      tlsConfig:
        serverName: loquet
        ca: {secret: {name: loquet-prometheus, key: ca.pem}}
        cert: {secret: {name: loquet-prometheus, key: cert.pem}}
        keySecret: {name: loquet-prometheus, key: key.pem}
      relabelings:
        - {sourceLabels: [__meta_kubernetes_namespace], targetLabel: cluster}
        # Identify instances by pod name, because a pod's address changes on every restart.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
