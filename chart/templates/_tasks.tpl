{{/* The enabled tasks of files/tasks.yaml with the user's settings, as a JSON map by name. */}}
{{- define "seaworthy.stageTasks" -}}
{{- $serve := .Values.serve }}
{{- $taken := list }}{{ range $serve.tasks }}{{ $taken = append $taken .name }}{{ end }}
{{- $tasks := dict }}

{{- range $name, $task := .Files.Get "files/tasks.yaml" | fromYaml }}
{{- /* A task that is on by default must not disturb an existing release: it is silent, and yields to a task of its name. */}}
{{- $isReplaced := and $task.enabled (has $name $taken) }}
{{- if and $task.enabled (not $serve.notifyAll) }}{{ $_ := set $task "notify" "never" }}{{ end }}

{{- range $field, $value := get $serve $name | default dict }}{{ $_ := set $task $field $value }}{{ end }}
{{- if not $task.schedule }}{{ $_ := unset $task "schedule" }}{{ end }}

{{- $run := $task.run }}
{{- if eq $name "active" }}{{ $run = append $run (print "--active=" (join "," $task.checks) | trimSuffix "=") }}{{ end }}
{{- if and (eq $name "trial") (not $.Values.check.readSecrets) }}{{ $run = append $run "--without-secrets" }}{{ end }}
{{- $_ := set $task "run" (concat $run ($task.args | default list)) }}

{{- if and $task.enabled (not $isReplaced) }}
{{- $_ := set $tasks $name (set (omit $task "enabled" "args" "checks") "name" $name) }}
{{- end }}
{{- end }}
{{- toJson $tasks }}
{{- end }}

{{/* All tasks of the server, as a JSON list. */}}
{{- define "seaworthy.tasks" -}}
{{- $check := merge (dict "name" "check" "run" (include "seaworthy.check" . | fromJsonArray)) (.Values.serve.check | default dict) }}
{{- $tasks := prepend .Values.serve.tasks $check }}
{{- range include "seaworthy.stageTasks" . | fromJson }}{{ $tasks = append $tasks . }}{{ end }}

{{- $names := list }}
{{- range $tasks }}
{{- if has .name $names }}{{ fail (print "duplicate task name " .name " in serve.tasks; names must be unique") }}{{ end }}
{{- $names = append $names .name }}
{{- end }}
{{- toJson $tasks }}
{{- end }}
