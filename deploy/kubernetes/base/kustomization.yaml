# A cluster of three with TLS and rights: docs/containers.md. It needs the secrets loquet-tls and loquet-admin.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - configuration.yaml
  - services.yaml
  - nodes.yaml
  - disruption-budget.yaml
  - admin.yaml
