{{- define "dns-api.server-pod-disruption-budget" }}
{{- if and .Values.providers.hosted.enabled .Values.podDisruptionBudget.enabled (gt (int .Values.providers.hosted.server.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  namespace: {{ .Release.Namespace | quote }}
  name: {{ include "dns-api.fullname" $ }}-{{ $.Component }}
  labels:
    {{- include "dns-api.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  # An unready pod must not block a node drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "dns-api.selector" (list $ $.Component) | nindent 6 }}
{{- end }}
{{- end }}
{{- include "dns-api.for-server-groups" (list $ "dns-api.server-pod-disruption-budget") }}
