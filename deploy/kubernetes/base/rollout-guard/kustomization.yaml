# A directory of its own, so that permanent-guard can include it too.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - policy.yaml
