# A patch for disaster recovery (docs/disaster-recovery.md): the pods keep their image, variables and volumes, but run no
# node, so that you can work on the data directories. Applying your kustomization again reverts it.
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
