# A patch for disaster recovery (docs/disaster-recovery.md). The pods keep their image, environment and volumes but do
# not run loquetd, so you can work on the data directories. To revert it, apply your kustomization again.
spec:
  replicas: 3
  template:
    spec:
      containers:
        - name: loquetd
          command: [sh, -c, "trap 'exit 0' TERM; while true; do sleep 86400 & wait; done"]
          startupProbe: null
          livenessProbe: null
          readinessProbe: null
          lifecycle: null
