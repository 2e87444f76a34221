{{- if include "simurgh.hasPeers" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- set (include "simurgh.metadata" . | fromYaml) "name" (include "simurgh.nodesService" .) | toYaml | nindent 2 }}
spec:
  clusterIP: None
  # A node becomes ready only after it has found the others by these names.
  publishNotReadyAddresses: true
  selector:
    {{- include "simurgh.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: group, port: 16379, targetPort: group}
    {{- if include "simurgh.isGroup" . }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "simurgh.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "simurgh.selector" . | nindent 6 }}
{{- end }}
