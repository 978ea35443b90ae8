# A second line of defense after mTLS. It takes effect only if the cluster's network plugin enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: loquet
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: loquet}
  policyTypes: [Ingress]
  ingress:
    # Clients can connect from anywhere. Add `from` to restrict them.
    - ports: [{protocol: TCP, port: 7311}]
    - ports: [{protocol: TCP, port: 7312}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: loquet}
    # The kubelet's probes need no rule.
    - ports: [{protocol: TCP, port: 7313}]
      from:
        - podSelector: {}
        - namespaceSelector: {}
          podSelector:
            matchLabels: {app.kubernetes.io/name: prometheus}
        - namespaceSelector:
            matchLabels: {loquet-admin-access: "true"}
