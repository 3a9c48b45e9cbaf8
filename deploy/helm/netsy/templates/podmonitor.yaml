{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "netsy.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labelsWith" (list . .Values.podMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "netsy.selector" . | nindent 6 }}
    matchExpressions:
      # The compactor's job is too short to be scraped.
      - {key: app.kubernetes.io/component, operator: In, values: [node, elector{{ if .Values.backup.bucket }}, backup{{ end }}]}
  podMetricsEndpoints:
    - port: health
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        # The alerts and the dashboard expect one job for each release, with "netsy" in its name.
        - {targetLabel: job, replacement: netsy/{{ include "netsy.fullname" . }}}
        # Names rather than addresses.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
