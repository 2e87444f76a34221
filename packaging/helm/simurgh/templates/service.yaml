apiVersion: v1
kind: Service
metadata:
  {{- include "simurgh.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "simurgh.selector" . | nindent 4 }}
  ports:
    {{- if include "simurgh.isGroup" . }}
    # No port 6379, because most connections to it would reach a replica.
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- else }}
    - {name: redis, port: 6379, targetPort: redis}
    {{- end }}
    - {name: http, port: 9121, targetPort: http}
