{{/* Kubernetes appends 11 characters to a StatefulSet's name in a label of at most 63. */}}
{{- define "simurgh.name" -}}
{{- contains "simurgh" .Release.Name | ternary .Release.Name (printf "%s-simurgh" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "simurgh.selector" -}}
app.kubernetes.io/name: simurgh
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "simurgh.metadata" -}}
name: {{ include "simurgh.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "simurgh.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The server's configuration. The Service's names come first, so that an http-hosts line in `config` replaces them. */}}
{{- define "simurgh.config" -}}
{{- $name := include "simurgh.name" . -}}
{{- $qualified := printf "%s.%s" $name .Release.Namespace -}}
http-hosts {{ $name }} {{ $qualified }} {{ $qualified }}.svc {{ $qualified }}.svc.{{ .Values.clusterDomain | default "cluster.local" }}
{{- if include "simurgh.hasPeers" . }}
group-peers{{ include "simurgh.peers" . }}
{{- end }}
{{- if include "simurgh.isCluster" . }}
cluster-enabled yes
cluster-groups {{ .Values.cluster.groups }}
{{- end }}
{{ .Values.config }}
{{- end }}

{{/* A change restarts the pods. Only a node that joins needs the size of a cluster, so growing one restarts none. */}}
{{- define "simurgh.configChecksum" -}}
{{- $config := include "simurgh.config" . -}}
{{- if include "simurgh.isCluster" . -}}
  {{- $config = printf "%s %s" .Values.clusterDomain .Values.config -}}
{{- end -}}
{{ sha256sum $config }}
{{- end }}
