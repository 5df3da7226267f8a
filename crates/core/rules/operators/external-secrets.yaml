apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://external-secrets.io/latest/api/spec/
rules:
  - code: SECRET_NOT_SYNCED
    description: an ExternalSecret or a secret store is Ready
    kinds: [ExternalSecret.external-secrets.io, SecretStore.external-secrets.io, ClusterSecretStore.external-secrets.io]
    require: object.condition('Ready').status != 'False'
    grace: default
    message: "{{ object.condition('Ready').summary() }}"
    why: Secrets from the external store are missing or out of date
    remedy: check the credentials of the secret store, and read the log of the External Secrets Operator
    layer: dependencies

  - code: SECRET_NOT_SYNCED
    description: a Ready ExternalSecret is refreshed at its refreshInterval, as far as its syncWindows allow
    kinds: [ExternalSecret.external-secrets.io]
    variables:
      refreshed: object.field('status.refreshTime', '')
      interval: duration(object.field('spec.refreshInterval', '1h'))
      windows: object.field('spec.syncWindows.windows', [])
      # The fields are minute, hour, day of month, month and day of week. A time zone may come before them.
      schedules: windows.map(w, w.field('schedule', '').findAll('\\S+').filter(word, !word.contains('TZ=')))
      periods: >-
        schedules.map(cron,
          size(cron) == 2 && cron[0] == '@every' && cron[1].matches('^([0-9.]+[hms])+$') ? duration(cron[1])
          : cron in [['@yearly'], ['@annually']] || size(cron) == 5 && !(cron[3] in ['*', '?']) ? duration('8784h')
          : cron == ['@monthly'] || size(cron) == 5 && !(cron[2] in ['*', '?']) ? duration('1488h')
          : cron == ['@weekly'] || size(cron) == 5 && !(cron[4] in ['*', '?']) ? duration('168h')
          : duration('24h'))
      lengths: windows.map(w, duration(w.field('duration', '0s')))
      # The longest time for which the windows can hold back a refresh.
      closed: "size(windows) == 0 ? duration('0s') : periods.max() + lengths.max()"
      # Every attempt can miss a window that is shorter than the interval.
      canMissWindows: object.field('spec.syncWindows.kind', '') == 'allow' && size(windows) > 0 && lengths.max() < interval
    when: >-
      object.condition('Ready').status == 'True' && refreshed != ''
      && object.field('spec.refreshPolicy', 'Periodic') == 'Periodic' && interval > duration('0s')
      && !object.field('spec.target.immutable', false) && !canMissWindows
    require: age(refreshed) < closed + interval + interval + duration('10m')
    message: the last refresh was at {{ refreshed }}, although refreshInterval is {{ interval }}
    why: changes in the external store do not reach the Secret
    remedy: kubectl get pods -A -l app.kubernetes.io/name=external-secrets
    severity: warn
    layer: dependencies

  - code: SECRET_NOT_SYNCED
    description: a ClusterExternalSecret has created its ExternalSecret in every namespace
    kinds: [ClusterExternalSecret.external-secrets.io]
    variables:
      failed: object.field('status.failedNamespaces', [])
    require: failed.size() == 0
    grace: default
    message: >-
      the ExternalSecret could not be created in {{ failed.map(f, f.field('namespace', '')) }}:
      {{ failed[0].field('reason', '') }}
    why: the Secret is missing or out of date in these namespaces
    remedy: read the log of the External Secrets Operator
    layer: dependencies

tests:
  - name: failed and stale secrets are reported
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: failed, namespace: shop}
        status: {conditions: [{type: Ready, status: "False", reason: SecretSyncedError, message: access denied}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: stale, namespace: shop}
        spec: {refreshInterval: 1h0m0s}
        status: {refreshTime: "2026-03-01T12:00:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ClusterExternalSecret
        metadata: {name: registry}
        status: {failedNamespaces: [{namespace: shop, reason: the name is already in use}]}
    expect:
      - {code: SECRET_NOT_SYNCED, object: ExternalSecret shop/failed, message: access denied}
      - {code: SECRET_NOT_SYNCED, object: ExternalSecret shop/stale, message: last refresh}
      - {code: SECRET_NOT_SYNCED, object: ClusterExternalSecret registry, message: already in use}
  - name: fresh secrets and secrets that are fetched only once pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: fresh, namespace: shop}
        status: {refreshTime: "2026-03-02T11:05:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: once, namespace: shop}
        spec: {refreshInterval: "0"}
        status: {refreshTime: "2026-01-01T00:00:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: on-change, namespace: shop}
        spec: {refreshPolicy: OnChange}
        status: {refreshTime: "2026-01-01T00:00:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ClusterExternalSecret
        metadata: {name: registry}
        status: {provisionedNamespaces: [shop]}
    expect: []
  - name: a sync window delays the refresh, but a window that passed without one is reported
    now: 2026-06-10T12:00:00Z
    objects:
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: nightly, namespace: shop}
        spec: {refreshInterval: 1h, syncWindows: {kind: allow, windows: [{schedule: "0 1 * * *", duration: 2h}]}}
        status: {refreshTime: "2026-06-10T02:30:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: weekly, namespace: shop}
        spec: {refreshInterval: 1h, syncWindows: {kind: allow, windows: [{schedule: "0 1 * * SUN", duration: 2h}]}}
        status: {refreshTime: "2026-06-07T02:30:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: frozen, namespace: shop}
        spec: {refreshInterval: 1h, syncWindows: {kind: deny, windows: [{schedule: "0 0 * * 1-5", duration: 24h}]}}
        status: {refreshTime: "2026-06-07T23:30:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: narrow, namespace: shop}
        spec: {refreshInterval: 1h, syncWindows: {kind: allow, windows: [{schedule: "0 1 * * *", duration: 5m}]}}
        status: {refreshTime: "2026-06-01T01:00:00Z", conditions: [{type: Ready, status: "True"}]}
      - apiVersion: external-secrets.io/v1
        kind: ExternalSecret
        metadata: {name: missed, namespace: shop}
        spec: {refreshInterval: 1h, syncWindows: {kind: allow, windows: [{schedule: "0 1 * * *", duration: 2h}]}}
        status: {refreshTime: "2026-06-07T02:30:00Z", conditions: [{type: Ready, status: "True"}]}
    expect:
      - {code: SECRET_NOT_SYNCED, object: ExternalSecret shop/missed, message: last refresh}
