# Apply this once per Kubernetes cluster, and never delete it. The base's copy of the rollout guard is deleted with any
# Loquet cluster. Once the last copy is gone, the API server stops watching StatefulSets until it restarts, and a new
# copy has no effect (https://github.com/kubernetes/kubernetes/issues/130887).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
nameSuffix: -permanent
resources:
  - ../base/rollout-guard
  - check.yaml
