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
      # A compactor's job is over before anybody asks.
      - {key: app.kubernetes.io/component, operator: In, values: [node, elector{{ if .Values.backup.bucket }}, backup{{ end }}]}
  podMetricsEndpoints:
    - port: health
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        # One job for all of a release, with "netsy" in its name: alerts and dashboard look for it.
        - {targetLabel: job, replacement: netsy/{{ include "netsy.fullname" . }}}
        # Names rather than addresses.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
