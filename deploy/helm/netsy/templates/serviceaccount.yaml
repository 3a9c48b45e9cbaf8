{{- $root := . -}}
{{- $workloads := list (dict "section" "nodes" "component" "node") -}}
{{- if not .Values.nodes.withElector -}}
  {{- $workloads = append $workloads (dict "section" "electors" "component" "elector") -}}
{{- end -}}
{{- if .Values.compactor.enabled -}}
  {{- $workloads = append $workloads (dict "section" "compactor" "component" "compactor") -}}
{{- end -}}
{{- if .Values.backup.bucket -}}
  {{- $workloads = append $workloads (dict "section" "backup" "component" "backup") -}}
{{- end -}}
{{- /* name: {annotations, of}. Workloads may share an account only if their annotations match. */ -}}
{{- $accounts := dict -}}
{{- range $w := $workloads -}}
  {{- $values := index $root.Values $w.section -}}
  {{- $args := dict "root" $root "values" $values "component" $w.component -}}
  {{- $name := include "netsy.serviceAccount" $args -}}
  {{- $annotations := merge (deepCopy $values.serviceAccount.annotations) $root.Values.serviceAccount.annotations -}}
  {{- if ne (include "netsy.serviceAccountCreate" $args) "true" -}}
    {{- if $values.serviceAccount.annotations -}}
      {{- fail (printf "%s.serviceAccount.annotations would be on no service account: the chart doesn't create %q. Annotate it where it is made, or set %s.serviceAccount.create" $w.section $name $w.section) -}}
    {{- end -}}
  {{- else if not (hasKey $accounts $name) -}}
    {{- $_ := set $accounts $name (dict "annotations" $annotations "of" $w.section) -}}
  {{- else if ne (toJson $annotations) (toJson (index $accounts $name).annotations) -}}
    {{- fail (printf "%s and %s share the service account %q, but have different serviceAccount.annotations: give them names of their own" (index $accounts $name).of $w.section $name) -}}
  {{- end -}}
{{- end -}}
{{- range $name, $account := $accounts }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $root.Release.Namespace }}
  labels: {{- include "netsy.labels" $root | nindent 4 }}
  {{- with $account.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
