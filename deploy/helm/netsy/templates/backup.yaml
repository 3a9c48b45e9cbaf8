{{- if .Values.backup.bucket }}
{{- $args := dict "root" . "values" .Values.backup "component" "backup" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "netsy.fullname" . }}-backup
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "netsy.labels" . | nindent 4 }}
    app.kubernetes.io/component: backup
spec:
  # Concurrent copiers are safe, so the new pod may start before the old one exits.
  replicas: 1
  revisionHistoryLimit: 5
  selector:
    matchLabels:
      {{- include "netsy.selector" . | nindent 6 }}
      app.kubernetes.io/component: backup
  template:
    metadata:
      labels: {{- include "netsy.podLabels" $args | nindent 8 }}
      annotations: {{- include "netsy.podAnnotations" $args | nindent 8 }}
    spec:
      {{- include "netsy.podSpec" $args | nindent 6 }}
      terminationGracePeriodSeconds: 30
      containers:
        - name: backup
          {{- include "netsy.container" . | nindent 10 }}
          command: [netsy-compactor]
          args: [--backup-only]
          env:
            - name: NETSY_BACKUP_BUCKET
              value: {{ .Values.backup.bucket | quote }}
            - name: NETSY_BACKUP_REPORT
              value: "true"
            - name: NETSY_COMPACTOR_DIR
              value: /var/lib/netsy
            - name: NETSY_BIND_HEALTH
              value: ":8080"
            {{- if .Values.backup.awsCredentialsSecret }}
            - name: AWS_SHARED_CREDENTIALS_FILE
              value: /etc/netsy/aws/credentials
            {{- end }}
            {{- include "netsy.env" $args | nindent 12 }}
          ports:
            - {name: health, containerPort: 8080}
          {{- include "netsy.probes" . | nindent 10 }}
          resources: {{- toYaml .Values.backup.resources | nindent 12 }}
          volumeMounts:
            {{- include "netsy.mounts" $args | nindent 12 }}
            - name: work
              mountPath: /var/lib/netsy
            {{- if .Values.backup.awsCredentialsSecret }}
            - name: aws
              mountPath: /etc/netsy/aws
              readOnly: true
            {{- end }}
      volumes:
        {{- include "netsy.volumes" $args | nindent 8 }}
        - name: work
          emptyDir: {sizeLimit: {{ .Values.backup.workDir.sizeLimit }}}
        {{- with .Values.backup.awsCredentialsSecret }}
        - name: aws
          secret:
            secretName: {{ . }}
            defaultMode: 0440
        {{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "netsy.fullname" . }}-backup
  namespace: {{ .Release.Namespace }}
  labels: {{- include "netsy.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "netsy.selector" . | nindent 6 }}
      app.kubernetes.io/component: backup
  policyTypes: [Ingress]
  {{- with .Values.networkPolicy.metrics }}
  ingress:
    - ports:
        - {port: health}
      from: {{- toYaml . | nindent 8 }}
  {{- end }}
{{- end }}
{{- end }}
