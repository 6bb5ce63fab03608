# Three nodes with Dir.
# store/cluster/OPERATIONS.md explains the manifests.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  serviceName: shop-peers
  replicas: 3
  podManagementPolicy: Parallel # no node becomes ready alone
  minReadySeconds: 30 # a release that crashes sooner reaches only one pod
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 65 # includes preStop
      securityContext: {fsGroup: 1000} # lets a user other than root write to the volume
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 3 # a pod waits for a third host instead of sharing one
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor # control-plane and drained hosts do not count
          labelSelector: {matchLabels: {app: shop}}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule rejects hosts without a zone label
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {app: shop}}
      containers:
        - name: shop
          image: example.com/shop
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: RESIDE_SECRET, valueFrom: {secretKeyRef: {name: shop, key: reside-secret}}}
          readinessProbe: {httpGet: {path: /ready, port: 8080}, periodSeconds: 2}
          lifecycle: {preStop: {sleep: {seconds: 5}}} # serves until load balancers have dropped the pod
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
