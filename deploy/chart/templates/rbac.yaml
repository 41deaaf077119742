{{- if ne (toString (.Values.rbac).create) "false" }}
{{- $name := include "chaosd.name" . }}
{{- $away := include "chaosd.awayName" . }}
{{- $needs := include "chaosd.needs" . | fromJson }}
{{- $base := dict "root" . "policies" $needs.policies "kills" list }}
{{- $risks := eq (toString (.Values.rbac).risks) "true" }}
{{- $everywhere := list }}
{{- $named := dict }}
{{- range $policy := $needs.policies }}
  {{- range .victimsIn }}
    {{- $_ := set $named . (append (get $named . | default list) $policy) }}
  {{- else }}
    {{- $everywhere = append $everywhere $policy }}
  {{- end }}
{{- end }}

{{- include "chaosd.grant" (merge (dict "name" (printf "%s-own" $name) "namespace" .Release.Namespace "where" (list "own" "config")) $base) }}

{{- if kindIs "invalid" $needs.namespaces }}
  {{- $where := list "cluster" "read" "victims" }}
  {{- if $risks }}{{ $where = concat $where (list "risks" "clusterRisks") }}{{ end }}
  {{- include "chaosd.grant" (merge (dict "name" $away "namespace" "" "where" $where "kills" $everywhere) $base) }}
  {{- range $namespace, $policies := $named }}
    {{- if not (has $namespace $needs.absent) }}
      {{- include "chaosd.grant" (merge (dict "name" $away "namespace" $namespace "where" (list "victims") "kills" $policies) $base) }}
    {{- end }}
  {{- end }}
  {{- include "chaosd.grant" (merge (dict "name" (printf "%s-node-leases" $away) "namespace" "kube-node-lease" "where" (list "nodeLeases")) $base) }}
  {{- include "chaosd.grant" (merge (dict "name" (printf "%s-leases" $away) "namespace" "kube-system" "where" (list "systemLeases")) $base) }}
  {{- $inDefault := ternary (list "apiServers" "etcd") (list "apiServers") $needs.etcd }}
  {{- include "chaosd.grant" (merge (dict "name" (printf "%s-default" $away) "namespace" "default" "where" $inDefault) $base) }}
{{- else }}
  {{- $where := list "read" "named" "victims" }}
  {{- if $risks }}{{ $where = append $where "risks" }}{{ end }}
  {{- range $needs.namespaces }}
    {{- $kills := get $named . | default list | concat $everywhere }}
    {{- include "chaosd.grant" (merge (dict "name" $away "namespace" . "where" $where "kills" $kills) $base) }}
  {{- end }}
{{- end }}

{{- with $needs.helper }}
  {{- include "chaosd.grant" (merge (dict "name" (printf "%s-helper" $away) "namespace" . "where" (list "helper")) $base) }}
{{- end }}
{{- end }}
