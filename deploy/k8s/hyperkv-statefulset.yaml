# A cluster of three nodes with its services: see docs/kubernetes.md. Name your image below.

# How nodes find each other. None is ready before they have, so it lists all.
apiVersion: v1
kind: Service
metadata:
  name: hyperkv-headless
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: hyperkv
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: metrics, port: 8080, targetPort: metrics}
    - {name: raft, port: 7000, targetPort: raft}
---
# Where clients connect. Take port 8080 out before you make it a LoadBalancer: metrics need no password.
apiVersion: v1
kind: Service
metadata:
  name: hyperkv-service
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
spec:
  type: ClusterIP
  selector:
    app: hyperkv
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: metrics, port: 8080, targetPort: metrics}
---
# Each key has three replicas however many pods there are, and needs two of them.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hyperkv
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: hyperkv
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hyperkv
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
spec:
  serviceName: hyperkv-headless
  replicas: 3
  # No pod is ready alone, so all start at once. Updates still go one by one.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app: hyperkv
  template:
    metadata:
      labels:
        app: hyperkv
        app.kubernetes.io/name: hyperkv
        app.kubernetes.io/instance: hyperkv
    spec:
      containers:
        - name: hyperkv
          image: hyperkv:0.1.0-dev
          imagePullPolicy: IfNotPresent
          args: [serve, --config, /etc/hyperkv/hyperkv.yaml]
          env:
            - name: HYPERKV_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Empty unless Kubernetes copies this label from the machine to the pod.
            - name: HYPERKV_NODE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: HYPERKV_CLUSTER_ANNOUNCE_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: HYPERKV_CLUSTER_ANNOUNCE_HOSTNAME
              value: $(HYPERKV_NODE_ID).hyperkv-headless.$(POD_NAMESPACE).svc
          ports:
            - {name: redis, containerPort: 6379}
            - {name: metrics, containerPort: 8080}
            - {name: raft, containerPort: 7000}
          # A start may take half an hour.
          startupProbe:
            httpGet: {path: /startupz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          # The node has caught up, so that an update may go on to the next.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # Its event loops turn. The loss of a majority restarts no pod.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {cpu: "2", memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: config, mountPath: /etc/hyperkv, readOnly: true}
            - {name: secret, mountPath: /etc/hyperkv-secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /data}
      volumes:
        - name: config
          configMap:
            name: hyperkv-config
        - name: secret
          secret:
            secretName: hyperkv-secret
            defaultMode: 288 # 0440
            items:
              - {key: auth-password, path: auth-password}
              - {key: cluster-password, path: cluster-password}
        - name: tmp
          emptyDir: {}
      # More than shutdown_delay and shutdown_timeout together.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # DoNotSchedule leaves a pod pending rather than put it beside another.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: hyperkv
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: hyperkv
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
