{{/* Not empty for a group. `helm upgrade --reuse-values` from a chart without groups passes no `group` at all. */}}
{{- define "simurgh.isGroup" -}}
{{- if (.Values.group).enabled }}yes{{ end -}}
{{- end }}

{{/* Not empty for a group or a cluster. */}}
{{- define "simurgh.hasPeers" -}}
{{ include "simurgh.isGroup" . }}{{ include "simurgh.isCluster" . }}
{{- end }}

{{- define "simurgh.nodes" -}}
{{- if include "simurgh.isCluster" . }}{{ include "simurgh.clusterNodes" . }}{{ else }}{{ .Values.group.nodes }}{{ end -}}
{{- end }}

{{/* The headless Service, which gives each pod a name. */}}
{{- define "simurgh.nodesService" -}}
{{ include "simurgh.name" . }}-nodes
{{- end }}

{{- define "simurgh.nodesDomain" -}}
{{ include "simurgh.nodesService" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain | default "cluster.local" }}
{{- end }}

{{- define "simurgh.peers" -}}
{{- range $index := until (int (include "simurgh.nodes" .)) }} {{ include "simurgh.name" $ }}-{{ $index }}.{{ include "simurgh.nodesDomain" $ }}:6379{{ end -}}
{{- end }}

{{/* A node announces its pod's name, because the IP address changes at each restart. */}}
{{- define "simurgh.groupVariables" -}}
- name: SIMURGH_GROUP_NODE_NAME
  valueFrom:
    fieldRef: {fieldPath: metadata.name}
- {name: SIMURGH_REPLICA_ANNOUNCE_IP, value: "$(SIMURGH_GROUP_NODE_NAME).{{ include "simurgh.nodesDomain" . }}"}
- name: SIMURGH_GROUP_SECRET
  valueFrom:
    secretKeyRef:
      name: {{ .Values.group.secret | default .Values.password.secret | quote }}
      key: {{ .Values.group.secretKey | quote }}
{{- if include "simurgh.zoneLabel" . }}
{{ include "simurgh.zoneVariable" . }}
{{- end }}
{{- if include "simurgh.isGroup" . }}
- {name: SIMURGH_GROUP_NAME, value: {{ quote .Values.group.name }}}
- {name: SIMURGH_GROUP_SENTINEL_PORT, value: "26379"}
- name: SIMURGH_GROUP_SENTINEL_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ .Values.password.secret | quote }}
      key: {{ .Values.password.key | quote }}
{{- end }}
{{- end }}

{{/* The value `affinity` as JSON. In a group or a cluster, the pods avoid each other unless it has a podAntiAffinity of its own. */}}
{{- define "simurgh.affinity" -}}
{{- $affinity := .Values.affinity -}}
{{- if and (include "simurgh.hasPeers" .) (not (hasKey $affinity "podAntiAffinity")) -}}
  {{- $pods := dict "matchLabels" (include "simurgh.selector" . | fromYaml) -}}
  {{- $term := dict "topologyKey" .Values.group.topologyKey "labelSelector" $pods -}}
  {{- $rule := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) -}}
  {{- if eq .Values.group.antiAffinity "preferred" -}}
    {{- $rule = dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) -}}
  {{- end -}}
  {{- $affinity = merge (dict "podAntiAffinity" $rule) ($affinity | default dict) -}}
{{- end -}}
{{- toJson $affinity -}}
{{- end }}
