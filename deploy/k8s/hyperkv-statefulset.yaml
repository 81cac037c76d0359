# A cluster of three nodes with its services: see docs/kubernetes.md. Name your image below.

# Nodes discover each other through this Service. No pod is ready before that, so it also lists unready pods.
apiVersion: v1
kind: Service
metadata:
  name: hyperkv-headless
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
    app.kubernetes.io/component: headless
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
# Clients connect here. Remove the admin port (8080) before you make it a LoadBalancer: metrics need no password.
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
          image: hyperkv:0.7.0-dev
          imagePullPolicy: IfNotPresent
          args: [serve, --config, /etc/hyperkv/hyperkv.yaml]
          env:
            - name: HYPERKV_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Empty unless Kubernetes copies this label from the host to the pod.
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
          # Ready means that the node has caught up, so a rolling update can move to the next pod.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          # Checks only the event loops: losing quorum restarts no pod.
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
      # Must exceed shutdown_delay plus shutdown_timeout.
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
      # DoNotSchedule leaves a pod pending rather than spread the pods unevenly.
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
