apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "simurgh.metadata" . | nindent 2 }}
spec:
  {{- if include "simurgh.hasPeers" . }}
  replicas: {{ include "simurgh.nodes" . }}
  # A group or a cluster forms only when all its nodes are up, and no node is ready before that.
  podManagementPolicy: Parallel
  serviceName: {{ include "simurgh.nodesService" . }}
  # In an update, DNS caches need this long to learn a pod's new address before the next pod stops.
  minReadySeconds: 30
  {{- else }}
  # A second pod would be a separate server with other data behind the same Service.
  replicas: 1
  # With OrderedReady, a pod that refuses its configuration would block the update that corrects it.
  podManagementPolicy: Parallel
  serviceName: {{ include "simurgh.name" . }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "simurgh.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "simurgh.selector" . | nindent 8 }}
      annotations: {{ merge (dict "checksum/config" (include "simurgh.configChecksum" .)) .Values.podAnnotations | toJson }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ include "simurgh.affinity" . }}
      {{- with include "simurgh.zoneLabel" . }}
      topologySpreadConstraints:
        - topologyKey: {{ . }}
          maxSkew: 1
          # Machines may have no zone, and a pod must be able to follow its volume.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "simurgh.selector" $ | nindent 14 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- if (.Values.restore).path }}
      initContainers:
        {{- include "simurgh.restoreContainer" . | nindent 8 }}
      {{- end }}
      containers:
        - name: simurgh
          {{- include "simurgh.container" . | nindent 10 }}
          args: [/etc/simurgh/simurgh.conf]
          env:
            - {name: SIMURGH_DIR, value: /data}
            {{- include "simurgh.portVariables" . | nindent 12 }}
            - {name: SIMURGH_HTTP_PORT, value: "9121"}
            - {name: SIMURGH_HTTP_BIND, value: "* -::*"}
            - name: SIMURGH_REQUIREPASS
              valueFrom:
                secretKeyRef:
                  name: {{ required "set password.secret to the name of a Secret" .Values.password.secret | quote }}
                  key: {{ .Values.password.key | quote }}
            {{- if include "simurgh.hasPeers" . }}
            {{- include "simurgh.groupVariables" . | nindent 12 }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: http, containerPort: 9121}
            {{- if include "simurgh.hasPeers" . }}
            - {name: group, containerPort: 16379}
            {{- end }}
            {{- if include "simurgh.isGroup" . }}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          # /livez also answers while data loads, so there is no startup probe.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 12
          # /readyz asks only about the node and its own group. A group that is down does not take the others out of the Service.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/simurgh, readOnly: true}
            {{- if (.Values.tls).secret }}
            - {name: tls, mountPath: /etc/simurgh-tls, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "simurgh.name" . }}
        {{- with (.Values.tls).secret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- if (.Values.restore).path }}
        - {{ merge (dict "name" "restore") .Values.restore.volume | toJson }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size | quote }}
