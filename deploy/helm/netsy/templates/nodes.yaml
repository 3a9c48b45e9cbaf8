{{- $args := dict "root" . "values" .Values.nodes "component" "node" -}}
{{- $name := include "netsy.fullname" . -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
  {{- if and $.Values.nodes.persistence.enabled (not .spec.volumeClaimTemplates) -}}
    {{- fail (printf "Kubernetes can't add volume claims to a StatefulSet. To keep its emptyDirs, set nodes.persistence.enabled=false. To switch, follow \"Disks\" in docs/install/helm.md, which begins with: kubectl -n %s delete statefulset %s --cascade=orphan" $.Release.Namespace $name) -}}
  {{- end -}}
{{- end -}}
{{- $needsTmp := true -}}
{{- range .Values.nodes.extraVolumeMounts -}}
  {{- if eq (clean .mountPath) "/tmp" }}{{ $needsTmp = false }}{{ end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "netsy.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "netsy.labels" . | nindent 4 }}
    app.kubernetes.io/component: node
spec:
  replicas: {{ .Values.nodes.replicas }}
  serviceName: {{ include "netsy.nodesService" . }}
  # No node is ready without a Primary, and after an outage an election needs several nodes.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.nodes.minReadySeconds }}
  updateStrategy: {type: RollingUpdate}
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      {{- include "netsy.selector" . | nindent 6 }}
      app.kubernetes.io/component: node
  {{- if .Values.nodes.persistence.enabled }}
  # Kubernetes ignores a node's exit status. After a scale-down during an outage of the bucket, a claim may hold the
  # only copy of the last writes.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "netsy.selector" . | nindent 10 }}
          app.kubernetes.io/component: node
      spec:
        accessModes: {{- toYaml .Values.nodes.persistence.accessModes | nindent 10 }}
        {{- with .Values.nodes.persistence.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.nodes.persistence.size }}}}
  {{- end }}
  template:
    metadata:
      labels: {{- include "netsy.podLabels" $args | nindent 8 }}
      annotations: {{- include "netsy.podAnnotations" $args | nindent 8 }}
    spec:
      {{- include "netsy.podSpec" $args | nindent 6 }}
      # A node usually stops within a second. While the bucket is unavailable, it retries for 80 s to hand over the
      # writes that only its disk holds.
      terminationGracePeriodSeconds: {{ add 120 .Values.nodes.preStopSleepSeconds }}
      containers:
        - name: node
          {{- include "netsy.container" . | nindent 10 }}
          command: [netsy-node]
          {{- if .Values.nodes.withElector }}
          args: [--with-elector]
          {{- end }}
          env:
            - name: NETSY_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NETSY_DATA_DIR
              value: /var/lib/netsy/data
            - name: NETSY_BIND_CLIENT
              value: ":2378"
            - name: NETSY_BIND_PEER
              value: ":2381"
            - name: NETSY_BIND_HEALTH
              value: ":8080"
            - name: NETSY_ADVERTISE_CLIENT
              value: $(NETSY_NODE_ID).{{ include "netsy.nodesDomain" . }}:2378
            - name: NETSY_ADVERTISE_PEER
              value: $(NETSY_NODE_ID).{{ include "netsy.nodesDomain" . }}:2381
            {{- if .Values.nodes.withElector }}
            - name: NETSY_BIND_ELECTION
              value: ":8443"
            - name: NETSY_ADVERTISE_ELECTION
              value: $(NETSY_NODE_ID).{{ include "netsy.nodesDomain" . }}:8443
            {{- end }}
            {{- if include "netsy.hasCA" . }}
            - name: NETSY_TLS_CA
              value: /etc/netsy/tls/ca.crt
            {{- $base := ternary "tls" "$(NETSY_NODE_ID)" (eq .Values.tls.source "certManagerCSI") }}
            - name: NETSY_TLS_CERT
              value: /etc/netsy/tls/{{ $base }}.crt
            - name: NETSY_TLS_KEY
              value: /etc/netsy/tls/{{ $base }}.key
            {{- end }}
            {{- if .Values.bucket }}
            - name: NETSY_WITH_ELECTOR
              value: {{ .Values.nodes.withElector | quote }}
            - name: NETSY_WITH_COMPACTOR
              value: "false"
            {{- end }}
            {{- with include "netsy.listenerScheme" . }}
            - name: NETSY_LISTEN_CLIENT_URLS
              value: {{ . }}://:2379
            - name: NETSY_ADVERTISE_CLIENT_URLS
              value: {{ . }}://$(NETSY_NODE_ID).{{ include "netsy.nodesDomain" $ }}:2379
            {{- end }}
            {{- if .Values.service.caSecret }}
            - name: NETSY_CA_KEY_FILE
              value: /etc/netsy/listener/clients-ca.key
            - name: NETSY_TRUSTED_CA_FILE
              value: /etc/netsy/listener/clients-ca.crt
            {{- else if .Values.service.tlsSecret }}
            - name: NETSY_CERT_FILE
              value: /etc/netsy/listener/tls.crt
            - name: NETSY_KEY_FILE
              value: /etc/netsy/listener/tls.key
            - name: NETSY_TRUSTED_CA_FILE
              value: /etc/netsy/listener/ca.crt
            {{- end }}
            {{- if include "netsy.listenerSecret" . }}
            - name: NETSY_CLIENT_CERT_AUTH
              value: "true"
            {{- end }}
            {{- if not (kindIs "invalid" .Values.nodes.valueCacheMB) }}
            - name: NETSY_VALUE_CACHE_MB
              value: {{ .Values.nodes.valueCacheMB | int | quote }}
            {{- end }}
            - name: NETSY_STATUS_PAGE
              value: {{ .Values.statusPage.enabled | quote }}
            {{- include "netsy.env" $args | nindent 12 }}
          ports:
            - {name: client, containerPort: 2378}
            {{- if include "netsy.listenerScheme" . }}
            - {name: {{ include "netsy.listenerPort" . }}, containerPort: 2379}
            {{- end }}
            - {name: peer, containerPort: 2381}
            {{- if .Values.nodes.withElector }}
            - {name: election, containerPort: 8443}
            {{- end }}
            - {name: health, containerPort: 8080}
          {{- include "netsy.probes" . | nindent 10 }}
          {{- if .Values.nodes.preStopSleepSeconds }}
          lifecycle: {preStop: {sleep: {seconds: {{ .Values.nodes.preStopSleepSeconds }}}}}
          {{- end }}
          resources: {{- toYaml .Values.nodes.resources | nindent 12 }}
          volumeMounts:
            {{- include "netsy.mounts" $args | nindent 12 }}
            {{- if include "netsy.hasCA" . }}
            - name: tls
              mountPath: /etc/netsy/tls
              readOnly: true
            {{- end }}
            {{- if include "netsy.listenerSecret" . }}
            - name: listener
              mountPath: /etc/netsy/listener
              readOnly: true
            {{- end }}
            - name: data
              mountPath: /var/lib/netsy
            {{- if $needsTmp }}
            - name: netsyctl-tmp
              mountPath: /tmp
            {{- end }}
        {{- with .Values.nodes.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "netsy.volumes" $args | nindent 8 }}
        {{- if include "netsy.hasCA" . }}
        {{- $dns := printf "${POD_NAME}.%s" (include "netsy.nodesDomain" .) -}}
        {{- /* the client service's names, too: etcd clients check host names */ -}}
        {{- $svc := printf "%s.%s.svc" (include "netsy.fullname" .) .Release.Namespace -}}
        {{- $names := printf "%s,%s,%s.%s,localhost" $dns $svc $svc .Values.clusterDomain -}}
        {{- include "netsy.tlsVolume" (dict "root" . "role" "peer" "identity" "${POD_NAME}" "secret" .Values.tls.nodesSecret "dnsNames" $names) | nindent 8 }}
        {{- end }}
        {{- with include "netsy.listenerSecret" . }}
        - name: listener
          secret:
            secretName: {{ . }}
            defaultMode: 0440
        {{- end }}
        {{- if $needsTmp }}
        - name: netsyctl-tmp # without a size limit, at which the kubelet would evict the node
          emptyDir: {}
        {{- end }}
        {{- if not .Values.nodes.persistence.enabled }}
        - name: data
          emptyDir: {sizeLimit: {{ .Values.nodes.emptyDir.sizeLimit }}}
        {{- end }}
