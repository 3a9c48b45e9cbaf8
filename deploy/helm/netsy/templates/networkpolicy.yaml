{{- if .Values.networkPolicy.enabled }}
{{- $own := include "netsy.selector" . -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "netsy.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- $own | nindent 6 }}
      app.kubernetes.io/component: node
  # Not Egress: the addresses of object storage are not known here.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: peer}
        {{- if .Values.nodes.withElector }}
        - {port: election}
        {{- end }}
      from:
        - podSelector:
            matchLabels: {{- $own | nindent 14 }}
    {{- with .Values.networkPolicy.clients }}
    - ports:
        - {port: client}
        {{- if include "netsy.listenerScheme" $ }}
        - {port: {{ include "netsy.listenerPort" $ }}}
        {{- end }}
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.metrics }}
    - ports:
        - {port: health}
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- if not .Values.nodes.withElector }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "netsy.electorID" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- $own | nindent 6 }}
      app.kubernetes.io/component: elector
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: election}
      from:
        - podSelector:
            matchLabels: {{- $own | nindent 14 }}
    {{- with .Values.networkPolicy.metrics }}
    - ports:
        - {port: health}
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
---
# The compactor has no listener.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "netsy.fullname" . }}-compactor
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- $own | nindent 6 }}
      app.kubernetes.io/component: compactor
  policyTypes: [Ingress]
{{- end }}
