# Gives each node a DNS name, even if it is unready: nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "netsy.nodesService" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "netsy.selector" . | nindent 4 }}
    app.kubernetes.io/component: node
  ports:
    - {name: client, port: 2378, targetPort: client}
    {{- if include "netsy.listenerScheme" . }}
    - {name: {{ include "netsy.listenerPort" . }}, port: 2379, targetPort: {{ include "netsy.listenerPort" . }}}
    {{- end }}
    - {name: peer, port: 2381, targetPort: peer}
---
# Any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "netsy.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "netsy.selector" . | nindent 4 }}
    app.kubernetes.io/component: node
  ports:
    - {name: client, port: 2378, targetPort: client}
    {{- if include "netsy.listenerScheme" . }}
    - {name: {{ include "netsy.listenerPort" . }}, port: 2379, targetPort: {{ include "netsy.listenerPort" . }}}
    {{- end }}
