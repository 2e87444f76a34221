{{/* Not empty for a cluster. `helm upgrade --reuse-values` from a chart without clusters passes no `cluster` at all. */}}
{{- define "simurgh.isCluster" -}}
{{- if (.Values.cluster).enabled }}yes{{ end -}}
{{- end }}

{{/* Fewer than three voters survive no failure, and group-peers takes at most 100 nodes. */}}
{{- define "simurgh.clusterNodes" -}}
{{- $nodes := mul .Values.cluster.groups .Values.cluster.nodesPerGroup -}}
{{- if .Values.group.enabled -}}
  {{- fail "set only one of group.enabled and cluster.enabled" -}}
{{- else if or (lt $nodes 3) (gt $nodes 100) -}}
  {{- fail "cluster.groups times cluster.nodesPerGroup must be from 3 to 100" -}}
{{- end -}}
{{ $nodes }}
{{- end }}

{{/* The label of a machine that tells the zones apart, if any does. */}}
{{- define "simurgh.zoneLabel" -}}
{{- if include "simurgh.isCluster" . -}}
{{ get (dict "zone" "topology.kubernetes.io/zone" "machine" "kubernetes.io/hostname") .Values.cluster.spreadBy }}
{{- end -}}
{{- end }}

{{/* Kubernetes 1.35 copies a machine's zone to its pods. Before that, the variable is empty, which stands for no zone. */}}
{{- define "simurgh.zoneVariable" -}}
{{- $isMachine := eq .Values.cluster.spreadBy "machine" -}}
- name: SIMURGH_AVAILABILITY_ZONE
  valueFrom:
    fieldRef:
      fieldPath: {{ $isMachine | ternary "spec.nodeName" (printf "metadata.labels['%s']" (include "simurgh.zoneLabel" .)) | quote }}
{{- end }}
