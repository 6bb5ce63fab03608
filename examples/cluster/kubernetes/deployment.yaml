# Three nodes without Dir. A rollout starts all new pods before it stops an old one.
# store/cluster/OPERATIONS.md explains the manifests.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 3
  minReadySeconds: 30 # a release that crashes sooner replaces no old pod
  strategy: {rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}} # a rollback may need Size new pods at once
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 65 # includes preStop
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 3 # a pod waits for a third host instead of sharing one
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app: shop}}
          matchLabelKeys: [pod-template-hash] # spreads each release by itself
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app: shop}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: shop
          image: example.com/shop
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: RESIDE_SECRET, valueFrom: {secretKeyRef: {name: shop, key: reside-secret}}}
          readinessProbe: {httpGet: {path: /ready, port: 8080}, periodSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}} # serves until load balancers have dropped the pod
