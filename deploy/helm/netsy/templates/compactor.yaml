{{- if .Values.compactor.enabled }}
{{- $args := dict "root" . "values" .Values.compactor "component" "compactor" -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "netsy.fullname" . }}-compactor
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "netsy.labels" . | nindent 4 }}
    app.kubernetes.io/component: compactor
spec:
  schedule: {{ .Values.compactor.schedule | quote }}
  # Two at a time would do no harm; the second would only wait.
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 300
  successfulJobsHistoryLimit: {{ .Values.compactor.successfulJobsHistoryLimit }}
  failedJobsHistoryLimit: {{ .Values.compactor.failedJobsHistoryLimit }}
  jobTemplate:
    spec:
      backoffLimit: 0 # the next scheduled run is the retry
      activeDeadlineSeconds: {{ .Values.compactor.activeDeadlineSeconds }}
      template:
        metadata:
          labels: {{- include "netsy.podLabels" $args | nindent 12 }}
          annotations: {{- include "netsy.podAnnotations" $args | nindent 12 }}
        spec:
          {{- include "netsy.podSpec" $args | nindent 10 }}
          restartPolicy: Never
          terminationGracePeriodSeconds: 30
          containers:
            - name: compactor
              {{- include "netsy.container" . | nindent 14 }}
              command: [netsy-compactor]
              args: [--once]
              env:
                - name: NETSY_COMPACTOR_DIR
                  value: /var/lib/netsy
                {{- include "netsy.env" $args | nindent 16 }}
              resources: {{- toYaml .Values.compactor.resources | nindent 16 }}
              volumeMounts:
                {{- include "netsy.mounts" $args | nindent 16 }}
                - name: work
                  mountPath: /var/lib/netsy
          volumes:
            {{- include "netsy.volumes" $args | nindent 12 }}
            - name: work
              emptyDir: {sizeLimit: {{ .Values.compactor.workDir.sizeLimit }}}
{{- end }}
