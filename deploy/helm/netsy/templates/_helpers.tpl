{{/*
The name of everything, and the beginning of pod names. Pod names are node ids: at most 32 characters,
no dots, single hyphens. A name is never cut short: two releases could end up with the same.
*/}}
{{- define "netsy.fullname" -}}
{{- $name := .Values.fullnameOverride -}}
{{- if not $name -}}
  {{- $chart := default .Chart.Name .Values.nameOverride -}}
  {{- $name = ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) -}}
  {{- $name = regexReplaceAll "-+" (replace "." "-" $name) "-" -}}
{{- end -}}
{{- $longest := printf "%s-%d" $name (max 0 (sub (int .Values.nodes.replicas) 1)) -}}
{{- if or (gt (len $longest) 32) (gt (len (printf "%s-elector" $name)) 32) -}}
  {{- fail (printf "the name %q is too long: node ids are pod names, such as %q, and have at most 32 characters, as has %q. Set fullnameOverride to a shorter one" $name $longest (printf "%s-elector" $name)) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* Whether the pods have certificates of a CA: "true", or nothing if they trust each other through the bucket. */}}
{{- define "netsy.hasCA" -}}
{{- if or (not .Values.bucket) (ne .Values.tls.source "secret") .Values.tls.nodesSecret -}}true{{- end -}}
{{- end -}}

{{/* The Secret with the TLS files of port 2379, or nothing. */}}
{{- define "netsy.listenerSecret" -}}
{{ or .Values.service.caSecret .Values.service.tlsSecret "" }}
{{- end -}}

{{/* The scheme of port 2379, or nothing if it is closed to other pods. */}}
{{- define "netsy.listenerScheme" -}}
{{- if gt (len (compact (list .Values.service.plainText .Values.service.caSecret .Values.service.tlsSecret))) 1 -}}
  {{- fail "service.plainText, service.caSecret and service.tlsSecret all describe port 2379: set one" -}}
{{- else if and .Values.service.plainText (not .Values.networkPolicy.enabled) -}}
  {{- fail "service.plainText would let every pod read and change all data. Set service.caSecret instead, or set networkPolicy.enabled and name the clients in networkPolicy.clients" -}}
{{- else if .Values.service.plainText -}}
http
{{- else if include "netsy.listenerSecret" . -}}
https
{{- end -}}
{{- end -}}

{{/* The name of port 2379. */}}
{{- define "netsy.listenerPort" -}}
{{ ternary "plain" "etcd" .Values.service.plainText }}
{{- end -}}

{{- define "netsy.clusterID" -}}
{{ default "netsy" .Values.cluster.cluster_id }}
{{- end -}}

{{- define "netsy.electorID" -}}
{{ include "netsy.fullname" . }}-elector
{{- end -}}

{{- define "netsy.nodesService" -}}
{{ include "netsy.fullname" . }}-nodes
{{- end -}}

{{/* The DNS domain of the nodes. */}}
{{- define "netsy.nodesDomain" -}}
{{ include "netsy.nodesService" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "netsy.selector" -}}
app.kubernetes.io/name: {{ default .Chart.Name .Values.nameOverride }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "netsy.labels" -}}
{{ include "netsy.labelsWith" (list . dict) }}
{{- end -}}

{{/* The labels of an object from (root, extra labels). The extra labels override commonLabels. */}}
{{- define "netsy.labelsWith" -}}
{{- $root := index . 0 -}}
{{ include "netsy.selector" $root }}
app.kubernetes.io/version: {{ include "netsy.labelValue" (default $root.Chart.AppVersion $root.Values.image.tag) | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ include "netsy.labelValue" (printf "%s-%s" $root.Chart.Name $root.Chart.Version) }}
{{- with mergeOverwrite (deepCopy $root.Values.commonLabels) (index . 1) }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* A version as a valid label value: no "+", at most 63 characters, a letter or digit at both ends. */}}
{{- define "netsy.labelValue" -}}
{{ regexReplaceAll "[^A-Za-z0-9_.-]" . "_" | trunc 63 | trimAll "-_." }}
{{- end -}}

{{- define "netsy.podLabels" -}}
{{ include "netsy.selector" .root }}
app.kubernetes.io/component: {{ .component }}
{{- with mergeOverwrite (deepCopy .root.Values.commonLabels) .values.podLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Whether the chart creates a workload's service account: "true", or nothing. */}}
{{- define "netsy.serviceAccountCreate" -}}
{{- if dig "create" .root.Values.serviceAccount.create .values.serviceAccount -}}true{{- end -}}
{{- end -}}

{{/* The service account of a workload: its own name, the shared name, one derived from the release's name, or "default". */}}
{{- define "netsy.serviceAccount" -}}
{{- $made := ternary (printf "%s-%s" (include "netsy.fullname" .root) .component) "default" (eq (include "netsy.serviceAccountCreate" .) "true") -}}
{{ coalesce .values.serviceAccount.name .root.Values.serviceAccount.name $made }}
{{- end -}}

{{- define "netsy.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}
{{- end -}}

{{/* Pods that die together take their emptyDirs with them, so without claims only the bucket may acknowledge a write. */}}
{{- define "netsy.clusterFile" -}}
{{- $cluster := deepCopy .Values.cluster -}}
{{- if not .Values.nodes.persistence.enabled -}}
  {{- $replication := default dict $cluster.replication -}}
  {{- if ne (toString (dig "quorum" 0 $replication)) "0" -}}
    {{- fail "a quorum of emptyDirs would lose acknowledged writes when pods die together. Remove cluster.replication.quorum, or set nodes.persistence.enabled" -}}
  {{- end -}}
  {{- $_ := set $cluster "replication" (set $replication "quorum" 0) -}}
{{- end -}}
{{ toPrettyJson $cluster }}
{{- end -}}

{{- define "netsy.hasLossWindow" -}}
{{- if regexMatch "[1-9]" (dig "durability" "window" "" (.Values.cluster | default dict)) }}true{{ end -}}
{{- end -}}

{{/*
The checksum restarts the pods when the cluster file changes.
cluster-autoscaler keeps a host while a pod there has an emptyDir that isn't listed as safe to evict. A node's data is
listed only if a disruption budget makes the nodes move one at a time, and no loss window makes it the only copy.
Nothing here may depend on the number of replicas, or scaling would also replace the pods that remain.
*/}}
{{- define "netsy.podAnnotations" -}}
{{- $volumes := get (dict "node" "netsyctl-tmp" "compactor" "work" "backup" "work") .component -}}
{{- if and (eq .component "node") (not (include "netsy.hasLossWindow" .root)) .values.podDisruptionBudget.enabled (eq (toString .values.podDisruptionBudget.maxUnavailable) "1") -}}
  {{- $volumes = print $volumes ",data" -}}
{{- end -}}
{{- $annotations := dict "checksum/cluster-file" (include "netsy.clusterFile" .root | sha256sum) -}}
{{- with $volumes }}{{ $_ := set $annotations "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" . }}{{ end -}}
{{- range $name, $value := .values.podAnnotations }}{{ $_ := set $annotations $name $value }}{{ end -}}
{{ toYaml $annotations }}
{{- end -}}

{{/* The part of a pod's spec that all workloads share, such as identity and privileges. */}}
{{- define "netsy.podSpec" -}}
serviceAccountName: {{ include "netsy.serviceAccount" . }}
automountServiceAccountToken: false # Netsy doesn't talk to Kubernetes
enableServiceLinks: false
securityContext: {{- toYaml .root.Values.podSecurityContext | nindent 2 }}
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- with .values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- $affinity := dict -}}
{{- $labels := merge (dict "app.kubernetes.io/component" .component) (include "netsy.selector" .root | fromYaml) -}}
{{- if eq (default "off" .values.antiAffinity) "hard" -}}
  {{- $affinity = dict "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels)))) -}}
{{- else if eq (default "off" .values.antiAffinity) "soft" -}}
  {{- $affinity = dict "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels))))) -}}
{{- end -}}
{{- with mergeOverwrite $affinity (deepCopy (default dict .values.affinity)) }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .values.topologyKey }}
topologySpreadConstraints:
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: {{ $.values.topologyWhenUnsatisfiable }}
    labelSelector:
      matchLabels: {{- toYaml $labels | nindent 8 }}
{{- end }}
{{- with .root.Values.encryption.kms.sidecar }}
  {{- /* As a sidecar it starts before Netsy, stops after it, and doesn't keep a compactor's Job from ending. */}}
  {{- $mount := dict "name" "kms" "mountPath" (dir $.root.Values.encryption.kms.socket) }}
  {{- $defaults := dict "securityContext" (include "netsy.container" $.root | fromYaml).securityContext }}
  {{- $fixed := dict "restartPolicy" "Always" "volumeMounts" (append (default list .volumeMounts) $mount) }}
initContainers: {{- toYaml (list (mergeOverwrite $defaults (deepCopy .) $fixed)) | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "netsy.container" -}}
image: {{ include "netsy.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  privileged: false
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  capabilities: {drop: [ALL]}
  seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{/* Environment of every program. */}}
{{- define "netsy.env" -}}
{{- with .root.Values.bucket -}}
- name: NETSY_BUCKET
  value: {{ . | quote }}
{{ end -}}
- name: NETSY_CONFIG
  value: /etc/netsy/cluster.jsonc
- name: NETSY_LOG_LEVEL
  value: {{ .root.Values.log.level }}
- name: NETSY_LOG_FORMAT
  value: {{ .root.Values.log.format }}
{{- if .root.Values.credentials.s3Secret }}
- name: NETSY_CREDENTIALS_DIR
  value: /etc/netsy/credentials
{{- end }}
{{- /* The servers read the mounted files. These variables are for netsyctl in a pod, and for images of earlier versions. */}}
{{- with .root.Values.credentials.s3Secret }}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" "AWS_SESSION_TOKEN" }}
- name: {{ . }}
  valueFrom:
    secretKeyRef:
      name: {{ $.root.Values.credentials.s3Secret }}
      key: {{ . }}
      optional: {{ eq . "AWS_SESSION_TOKEN" }}
{{- end }}
{{- end }}
{{- if .root.Values.credentials.gcsSecret }}
- name: GOOGLE_APPLICATION_CREDENTIALS
  value: /etc/netsy/gcs/key.json
{{- end }}
{{- if .root.Values.encryption.keySecret }}
- name: NETSY_ENCRYPTION_KEY
  value: /etc/netsy/encryption/master.key
{{- end }}
{{- with .root.Values.encryption.kms.socket }}
- name: NETSY_ENCRYPTION_KEY
  value: {{ printf "unix://%s" . | quote }}
{{- end }}
{{- with .values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "netsy.mounts" -}}
- name: cluster-file
  mountPath: /etc/netsy/cluster.jsonc
  subPath: cluster.jsonc
  readOnly: true
{{- if .root.Values.credentials.s3Secret }}
- name: s3-credentials
  mountPath: /etc/netsy/credentials
  readOnly: true
{{- end }}
{{- if .root.Values.credentials.gcsSecret }}
- name: gcs
  mountPath: /etc/netsy/gcs
  readOnly: true
{{- end }}
{{- if .root.Values.encryption.keySecret }}
- name: master-key
  mountPath: /etc/netsy/encryption
  readOnly: true
{{- end }}
{{- with .root.Values.encryption.kms.socket }}
- name: kms
  mountPath: {{ dir . | quote }}
  readOnly: true
{{- end }}
{{- with .values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "netsy.volumes" -}}
- name: cluster-file
  configMap:
    name: {{ include "netsy.fullname" .root }}
{{- with .root.Values.credentials.s3Secret }}
- name: s3-credentials
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- with .root.Values.credentials.gcsSecret }}
- name: gcs
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- with .root.Values.encryption.keySecret }}
- name: master-key
  secret:
    secretName: {{ . }}
    defaultMode: 0440
    items: [{key: master.key, path: master.key}]
{{- end }}
{{- with .root.Values.encryption.kms.socket }}
- name: kms {{- /* the directory, because a plugin that restarts makes a new socket */}}
  {{- if $.root.Values.encryption.kms.sidecar }}
  emptyDir: {medium: Memory, sizeLimit: 1Mi}
  {{- else }}
  hostPath: {path: {{ dir . | quote }}, type: DirectoryOrCreate}
  {{- end }}
{{- end }}
{{- with .values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/*
The certificate's volume. With a Secret the whole directory is mounted, never a subPath: only so does
a change reach the running process.
*/}}
{{- define "netsy.tlsVolume" -}}
{{- if eq .root.Values.tls.source "certManagerCSI" -}}
{{- $t := .root.Values.tls.certManagerCSI -}}
- name: tls
  csi:
    driver: csi.cert-manager.io
    readOnly: true
    volumeAttributes:
      csi.cert-manager.io/issuer-name: {{ $t.issuerName | quote }}
      csi.cert-manager.io/issuer-kind: {{ $t.issuerKind | quote }}
      csi.cert-manager.io/issuer-group: {{ $t.issuerGroup | quote }}
      csi.cert-manager.io/uri-sans: {{ printf "netsy://%s/%s/%s" (include "netsy.clusterID" .root) .role .identity | quote }}
      csi.cert-manager.io/dns-names: {{ .dnsNames | quote }}
      csi.cert-manager.io/key-usages: "digital signature,server auth,client auth"
      csi.cert-manager.io/duration: {{ $t.duration | quote }}
      csi.cert-manager.io/renew-before: {{ $t.renewBefore | quote }}
      {{- with .root.Values.podSecurityContext.fsGroup }}
      csi.cert-manager.io/fs-group: {{ int64 . | quote }}
      {{- end }}
{{- else -}}
- name: tls
  secret:
    secretName: {{ .secret }}
    defaultMode: 0440
{{- end -}}
{{- end -}}

{{- define "netsy.probes" -}}
startupProbe:
  httpGet: {path: /healthz, port: health}
  {{- toYaml .Values.probes.startup | nindent 2 }}
livenessProbe:
  httpGet: {path: /healthz, port: health}
  {{- toYaml .Values.probes.liveness | nindent 2 }}
readinessProbe: {{- /* without object storage no node could do more: they stay reachable for reads */}}
  httpGet: {path: "/readyz?exclude=storage_away", port: health}
  {{- toYaml .Values.probes.readiness | nindent 2 }}
{{- end -}}
