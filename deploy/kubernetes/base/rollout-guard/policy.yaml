# The StatefulSet controller ignores the disruption budget, and would restart a ready pod while another pod is down.
# This policy rejects that deletion, and the controller retries it until all pods are ready and none is terminating.
# The policy and its binding are cluster-wide, and serve the Loquet clusters of all namespaces.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: loquet-rollout-guard
spec:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    objectSelector:
      matchLabels: {app.kubernetes.io/name: loquet}
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}
  matchConditions:
    # Depending on the cluster, the controller may run under another name, but it sets no propagation policy. kubectl,
    # the garbage collector and the namespace controller set one, and are not restricted.
    - name: by-the-controller
      expression: >-
        request.userInfo.username.endsWith(':statefulset-controller') || !has(request.options.propagationPolicy)
    - name: pod-is-a-node
      expression: oldObject.metadata.name.matches('^loquet-[0-9]+$')
    - name: pod-is-ready
      expression: >-
        !has(oldObject.metadata.deletionTimestamp) && has(oldObject.status.conditions) &&
        oldObject.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
  validations:
    # Scaling down is always allowed.
    - expression: >-
        int(oldObject.metadata.name.split('-')[1]) >= params.spec.replicas ||
        (has(params.status.readyReplicas) && params.status.readyReplicas >= params.spec.replicas)
      message: another Loquet pod is not ready, so deleting this one could cost the quorum
    # A terminating pod stays ready during its stop delay, but the controller no longer counts it for its revision. Pods
    # of a superseded rollout are not counted either, so their own deletion is exempt.
    - expression: >-
        int(oldObject.metadata.name.split('-')[1]) >= params.spec.replicas ||
        !(oldObject.metadata.labels['controller-revision-hash'] in [params.status.currentRevision, params.status.updateRevision]) ||
        params.status.?updatedReplicas.orValue(0) +
        (params.status.currentRevision == params.status.updateRevision ? 0 : params.status.?currentReplicas.orValue(0)) >=
        params.spec.replicas
      message: >-
        another Loquet pod is terminating, so deleting this one could cost the quorum. If none is, delete the pods of an
        earlier, unfinished rollout yourself
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: loquet-rollout-guard
spec:
  policyName: loquet-rollout-guard
  validationActions: [Deny]
  # Without a namespace, this refers to the StatefulSet in the pod's namespace.
  paramRef: {name: loquet, parameterNotFoundAction: Allow}
