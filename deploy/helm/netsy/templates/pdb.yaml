{{- $programs := list (dict "component" "node" "values" .Values.nodes "name" (include "netsy.fullname" .)) -}}
{{- if not .Values.nodes.withElector -}}
{{- $programs = append $programs (dict "component" "elector" "values" .Values.electors "name" (include "netsy.electorID" .)) -}}
{{- end -}}
{{- range $programs }}
{{- if and .values.podDisruptionBudget.enabled (gt (int .values.replicas) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  namespace: {{ $.Release.Namespace }}
  labels: {{- include "netsy.labels" $ | nindent 4 }}
spec:
  maxUnavailable: {{ .values.podDisruptionBudget.maxUnavailable }}
  # An unready elector must not block a drain. An unready node's disk may still be needed.
  unhealthyPodEvictionPolicy: {{ ternary "IfHealthyBudget" "AlwaysAllow" (eq .component "node") }}
  selector:
    matchLabels:
      {{- include "netsy.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
{{- end }}
{{- end }}
