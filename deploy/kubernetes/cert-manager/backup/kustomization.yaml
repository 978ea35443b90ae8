# The component `backup`, with a certificate from cert-manager.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
components:
  - ../../backup
resources:
  - certificate.yaml
patches:
  - path: files.yaml
