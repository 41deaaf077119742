{{/*
The text of the configuration file. With a configFile, only the keys of `config` that stop chaosd still
apply. Any other key would be ignored, so it is rejected.
*/}}
{{- define "chaosd.config" -}}
{{- $config := .Values.config | default dict -}}
{{- $text := .Values.configFile -}}
{{- if not $text -}}
  {{- $text = toYaml $config -}}
{{- else -}}
  {{- range $key, $value := $config -}}
    {{- if has $key (list "halted" "dryRun") -}}
      {{- if $value -}}
        {{- $line := printf "(?m)^[\"']?%s[\"']?[ \t]*:.*$" $key -}}
        {{- $text = printf "%s\n%s: true\n" (regexReplaceAll $line $text "" | trimSuffix "\n") $key -}}
      {{- end -}}
      {{- if ne (toString $value) (get (fromYaml $text) $key | toString | default (eq $key "dryRun" | toString)) -}}
        {{- fail (printf "config.%s=%v changes nothing: write `%s: %v` into your configFile" $key $value $key $value) -}}
      {{- end -}}
    {{- else if or (ne $key "policies") (empty $value) -}}
      {{- fail (printf "config.%s changes nothing: configFile is the whole configuration. Set the key there, or remove config (--set config=null)" $key) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $text -}}
{{- end -}}

{{/* Whether a file of the user's is mounted over the chart's. */}}
{{- define "chaosd.hasOwnFile" -}}
{{- range .Values.extraVolumeMounts -}}
  {{- if eq (clean (toString .mountPath)) "/etc/chaosd/chaosd.yaml" -}}yes{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Fails on an unknown key, since values.schema.json sees a configFile only as text. Called with a list: a
value, its part of files/keys.json, and its path.
*/}}
{{- define "chaosd.checkKeys" -}}
{{- $value := index . 0 -}}
{{- $known := index . 1 -}}
{{- $path := index . 2 -}}
{{- if and $known (kindIs "slice" $value) -}}
  {{- range $number, $item := $value -}}
    {{- include "chaosd.checkKeys" (list $item $known (printf "%s[%d]" $path $number)) -}}
  {{- end -}}
{{- else if and $known (kindIs "map" $value) -}}
  {{- range $key, $item := $value -}}
    {{- $here := printf "%s.%s" $path $key | trimPrefix "." -}}
    {{- if not (hasKey $known $key) -}}
      {{- fail (printf "configFile: unknown key %s. The keys there are: %s. Run `chaosd check FILE` to list every error" $here (keys $known | sortAlpha | join ", ")) -}}
    {{- end -}}
    {{- include "chaosd.checkKeys" (list $item (get $known $key) $here) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Everything that the RBAC rules depend on, as JSON. A policy's `facts` and `victimsIn` (the namespaces
that it names without globs, or none) match chaosd/victims/rights.py. `absent` lists the namespaces that
don't exist, if Helm can query the cluster. An unset dryRun means a dry run.
*/}}
{{- define "chaosd.needs" -}}
{{- $config := include "chaosd.config" . | fromYaml -}}
{{- with $config.Error -}}
  {{- fail (printf "the configuration is not valid YAML: %s" .) -}}
{{- end -}}
{{- $policies := list -}}
{{- range $policy := $config.policies -}}
  {{- if not (kindIs "map" .) -}}
    {{- fail (printf "policies: expected a map with name, target and action, found %v. Run `chaosd check FILE` to list every error" .) -}}
  {{- end -}}
  {{- $select := .select | default dict -}}
  {{- range list $select.namespaces $select.kinds .clusters -}}
    {{- if not (or (kindIs "invalid" .) (kindIs "slice" .)) -}}
      {{- fail (printf "policy %v: expected a list, such as [%v], found %v. Run `chaosd check FILE` to list every error" $policy.name . .) -}}
    {{- end -}}
  {{- end -}}
  {{- $facts := list .target .action (.pdb | default "respect") -}}
  {{- if ne (toString .shutdownProbe) "false" -}}{{- $facts = append $facts "shutdownProbe" -}}{{- end -}}
  {{- if $config.frontDoor -}}{{- $facts = append $facts "frontDoor" -}}{{- end -}}
  {{- if and (eq (toString $config.dryRun) "false") (ne (toString .dryRun) "true") -}}
    {{- $facts = append $facts "live" -}}
  {{- else if and (eq (toString .target) "node") (include "chaosd.mayPatchNodes" $) -}}
    {{- $facts = append $facts "wasLive" -}}
  {{- else if and (has .action (list "freeze" "cut")) (include "chaosd.mayThaw" $) -}}
    {{- $facts = append $facts "wasLive" -}}
  {{- end -}}
  {{- $byLabels := and (kindIs "map" .leader) .leader.labels -}}
  {{- if and (eq (toString .target) "pod") (has .member (list "leader" "follower")) (not $byLabels) -}}
    {{- $isSystem := and (kindIs "map" .leader) (hasPrefix "kube-system/" (toString .leader.lease)) -}}
    {{- $facts = append $facts (ternary "systemLease" "lease" $isSystem) -}}
  {{- end -}}
  {{- $victimsIn := list -}}
  {{- if eq (toString .target) "pod" -}}
    {{- range $select.namespaces -}}
      {{- if not (hasPrefix "!" (toString .)) -}}{{- $victimsIn = append $victimsIn (toString .) -}}{{- end -}}
    {{- end -}}
  {{- else if eq (toString .target) "controlPlane" -}}
    {{- $victimsIn = list "kube-system" -}}
  {{- else if eq (toString .target) "etcd" -}}
    {{- range $config.etcd -}}
      {{- if has .name $policy.clusters -}}
        {{- $victimsIn = append $victimsIn ((.pods).namespace | default "*") -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if regexFind "[^-a-z0-9]" (join "" $victimsIn) -}}{{- $victimsIn = list -}}{{- end -}}
  {{- $policies = append $policies (dict "facts" $facts "victimsIn" (uniq $victimsIn)) -}}
{{- end -}}
{{- $absent := list -}}
{{- if and (kindIs "invalid" $config.namespaces) (lookup "v1" "Namespace" "" "kube-system") -}}
  {{- range $policies -}}{{- range without (.victimsIn | default list) $.Release.Namespace -}}
    {{- if not (lookup "v1" "Namespace" "" .) -}}{{- $absent = append $absent . | uniq -}}{{- end -}}
  {{- end -}}{{- end -}}
{{- end -}}
{{- $optIn := $config.optIn | default dict -}}
{{- toJson (dict
  "policies" $policies
  "absent" $absent
  "etcd" (not (empty $config.etcd))
  "namespaces" $config.namespaces
  "helper" (($config.helper).namespace)
  "optIn" (printf "%s=%s" ($optIn.label | default "chaosd.io/enabled") ($optIn.value | default "true"))
) -}}
{{- end -}}

{{/*
The orders that helper pods may have, as JSON: those that live policies need, and always a thaw. If the
policies come from somewhere that the chart can't read, they may need any order.
*/}}
{{- define "chaosd.helperOrders" -}}
{{- $config := include "chaosd.config" . | fromYaml -}}
{{- $env := dict -}}
{{- range .Values.extraEnv -}}{{- $_ := set $env .name (toString .value) -}}{{- end -}}
{{- $unseen := or (hasKey $env "CHAOSD_POLICIES") (not (empty (include "chaosd.hasOwnFile" .))) -}}
{{- $live := eq (toString $config.dryRun) "false" -}}
{{- if and (hasKey $env "CHAOSD_DRY_RUN") (ne (toString $config.dryRun) "true") -}}
  {{- $live = or $live (ne (get $env "CHAOSD_DRY_RUN") "true") -}}
{{- end -}}
{{- $orders := ternary (list "crash" "cut" "freeze" "kill" "reboot" "thaw") (list "thaw") $unseen -}}
{{- range $policy := $config.policies -}}
  {{- if and $live (kindIs "map" .) (ne (toString .dryRun) "true") -}}
    {{- if has .action (list "crash" "cut" "freeze" "reboot") -}}
      {{- $orders = append $orders .action -}}
    {{- else if eq (toString .action) "kill" -}}
      {{- /* An etcd member is a static pod, or else a process of the host. */ -}}
      {{- $orders = append $orders "crash" -}}
      {{- $onHosts := hasKey $env "CHAOSD_ETCD" -}}
      {{- range $config.etcd -}}
        {{- $onHosts = or $onHosts (and (has .name $policy.clusters) (empty .pods)) -}}
      {{- end -}}
      {{- if $onHosts -}}{{- $orders = append $orders "kill" -}}{{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $orders | uniq | sortAlpha | toJson -}}
{{- end -}}

{{/*
Whether this release may patch nodes now: a dry run keeps that permission, to return nodes drained earlier.
Under `helm template` and Argo CD, `lookup` doesn't even find what always exists. The answer is then yes.
*/}}
{{- define "chaosd.mayPatchNodes" -}}
{{- if not (lookup "v1" "Namespace" "" "kube-system") -}}yes{{- end -}}
{{- range (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" (include "chaosd.awayName" .)).rules -}}
  {{- if and (has "nodes" .resources) (has "patch" .verbs) -}}yes{{- end -}}
{{- end -}}
{{- end -}}

{{/* The same for the permissions that end a freeze or a cut. The installer may be limited to some namespaces. */}}
{{- define "chaosd.mayThaw" -}}
{{- with ((include "chaosd.config" . | fromYaml).helper).namespace -}}
  {{- if not (lookup "v1" "ServiceAccount" . "default") -}}yes{{- end -}}
  {{- range (lookup "rbac.authorization.k8s.io/v1" "Role" . (printf "%s-helper" (include "chaosd.awayName" $))).rules -}}
    {{- if has "list" .verbs -}}yes{{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The ports of declared etcd clusters, Prometheus, Alertmanager and probe URLs. */}}
{{- define "chaosd.askedPorts" -}}
{{- $ports := list -}}
{{- $config := include "chaosd.config" . | fromYaml -}}
{{- $urls := list ($config.prometheus | default dict).url ($config.alertmanager | default dict).url -}}
{{- range $config.probes -}}{{- $urls = append $urls .url -}}{{- end -}}
{{- range $config.etcd -}}
  {{- range .endpoints -}}
    {{- $ports = append $ports (regexFind "[0-9]+/?$" . | trimSuffix "/" | int) -}}
  {{- end -}}
  {{- with .pods -}}{{- $ports = append $ports (.port | default 2379 | int) -}}{{- end -}}
  {{- $urls = append $urls (.backup | default dict).prometheus -}}
{{- end -}}
{{- range compact $urls -}}
  {{- $usual := hasPrefix "https:" . | ternary 443 80 -}}
  {{- $ports = append $ports (regexFind ":[0-9]+(/|$)" . | trimAll ":/" | default $usual | int) -}}
{{- end -}}
{{- $ports | uniq | toJson -}}
{{- end -}}
