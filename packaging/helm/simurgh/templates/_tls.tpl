{{/* With TLS, port 6379 speaks nothing else. The HTTP port stays plain, because probes have no certificate. */}}
{{- define "simurgh.portVariables" -}}
{{- if (.Values.tls).secret -}}
- {name: SIMURGH_PORT, value: "0"}
- {name: SIMURGH_TLS_PORT, value: "6379"}
- {name: SIMURGH_TLS_CERT_FILE, value: /etc/simurgh-tls/tls.crt}
- {name: SIMURGH_TLS_KEY_FILE, value: /etc/simurgh-tls/tls.key}
- {name: SIMURGH_TLS_CA_CERT_FILE, value: /etc/simurgh-tls/ca.crt}
- {name: SIMURGH_TLS_AUTH_CLIENTS, value: {{ if .Values.tls.requireClientCertificates }}"yes"{{ else }}optional{{ end }}}
{{- if include "simurgh.hasPeers" . }}
- {name: SIMURGH_TLS_REPLICATION, value: "yes"}
{{- end }}
{{- if include "simurgh.isCluster" . }}
- {name: SIMURGH_TLS_CLUSTER, value: "yes"}
{{- end }}
{{- else -}}
- {name: SIMURGH_PORT, value: "6379"}
{{- end -}}
{{- end }}
