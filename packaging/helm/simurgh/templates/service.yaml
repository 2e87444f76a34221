apiVersion: v1
kind: Service
metadata:
  {{- include "simurgh.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "simurgh.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: http, port: 9121, targetPort: http}
