{{- if not .Values.nodes.withElector }}
{{- $args := dict "root" . "values" .Values.electors "component" "elector" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "netsy.electorID" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "netsy.labels" . | nindent 4 }}
    app.kubernetes.io/component: elector
spec:
  replicas: {{ .Values.electors.replicas }}
  revisionHistoryLimit: 5
  # A new elector is on standby before the old one resigns.
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector:
    matchLabels:
      {{- include "netsy.selector" . | nindent 6 }}
      app.kubernetes.io/component: elector
  template:
    metadata:
      labels: {{- include "netsy.podLabels" $args | nindent 8 }}
      annotations: {{- include "netsy.podAnnotations" $args | nindent 8 }}
    spec:
      {{- include "netsy.podSpec" $args | nindent 6 }}
      # Resigning takes one write. This allows for a slow object store.
      terminationGracePeriodSeconds: 30
      containers:
        - name: elector
          {{- include "netsy.container" . | nindent 10 }}
          command: [netsy-elector]
          env:
            {{- if include "netsy.hasCA" . }}{{/* without a CA each pod has a key of its own, and its host name as its id */}}
            # All electors share one identity. The lock distinguishes their processes.
            - name: NETSY_NODE_ID
              value: {{ include "netsy.electorID" . }}
            {{- end }}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: NETSY_BIND_ELECTION
              value: ":8443"
            - name: NETSY_BIND_HEALTH
              value: ":8080"
            # An IP address is enough, because peers verify the certificate's URI, and use the address only while this
            # elector leads.
            - name: NETSY_ADVERTISE_ELECTION
              value: {{ ternary "[$(POD_IP)]:8443" "$(POD_IP):8443" (eq .Values.ipFamily "IPv6") | quote }}
            {{- if include "netsy.hasCA" . }}
            - name: NETSY_TLS_CA
              value: /etc/netsy/tls/ca.crt
            - name: NETSY_TLS_CERT
              value: /etc/netsy/tls/tls.crt
            - name: NETSY_TLS_KEY
              value: /etc/netsy/tls/tls.key
            {{- end }}
            - name: NETSY_STATUS_PAGE
              value: {{ .Values.statusPage.enabled | quote }}
            {{- include "netsy.env" $args | nindent 12 }}
          ports:
            - {name: election, containerPort: 8443}
            - {name: health, containerPort: 8080}
          {{- include "netsy.probes" . | nindent 10 }}
          resources: {{- toYaml .Values.electors.resources | nindent 12 }}
          volumeMounts:
            {{- include "netsy.mounts" $args | nindent 12 }}
            {{- if include "netsy.hasCA" . }}
            - name: tls
              mountPath: /etc/netsy/tls
              readOnly: true
            {{- end }}
        {{- with .Values.electors.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "netsy.volumes" $args | nindent 8 }}
        {{- if include "netsy.hasCA" . }}
        {{- $id := include "netsy.electorID" . -}}
        {{- include "netsy.tlsVolume" (dict "root" . "role" "elector" "identity" $id "secret" .Values.tls.electorsSecret "dnsNames" $id) | nindent 8 }}
        {{- end }}
{{- end }}
