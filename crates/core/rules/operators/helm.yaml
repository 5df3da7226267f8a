# Helm stores each revision of a release in a Secret. These rules read only the labels of the Secret.
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
documentation: https://helm.sh/docs/helm/helm_status/
rules:
  - code: HELM_RELEASE_STUCK
    description: the latest revision of a Helm release is not pending for more than 30 minutes
    kinds: [Secret]
    selector: owner=helm,status in (pending-install,pending-upgrade,pending-rollback)
    variables:
      release: object.label('name')
      revision: object.label('version')
    when: revision.matches('^[0-9]{1,9}$')
    # A later revision makes this one history.
    require: >-
      objects('Secret', {'owner': 'helm', 'name': release})
      .exists(s, s.label('version').matches('^[0-9]{1,9}$') && int(s.label('version')) > int(revision))
    grace: 30m
    message: revision {{ revision }} of Helm release "{{ release }}" is stuck in {{ object.label('status') }}
    why: Helm rejects every upgrade of the release with "another operation is in progress"
    remedy:
      - helm -n {{ object.field('metadata.namespace', 'default') }} history {{ release }}
      - if no Helm process is working on the release, roll it back; if it has only one revision, uninstall it
    layer: dependencies

  - code: HELM_RELEASE_FAILED
    description: the latest revision of a Helm release did not fail
    kinds: [Secret]
    selector: owner=helm,status=failed
    variables:
      release: object.label('name')
      revision: object.label('version')
    when: revision.matches('^[0-9]{1,9}$')
    require: >-
      objects('Secret', {'owner': 'helm', 'name': release})
      .exists(s, s.label('version').matches('^[0-9]{1,9}$') && int(s.label('version')) > int(revision))
    message: revision {{ revision }} of Helm release "{{ release }}" failed
    why: the release may be only partly installed or upgraded
    remedy: helm -n {{ object.field('metadata.namespace', 'default') }} history {{ release }}
    severity: warn
    layer: dependencies

  - code: HELM_RELEASE_STUCK
    description: the latest revision of a Helm release has no other unfinished status for more than 30 minutes
    kinds: [Secret]
    selector: owner=helm,status,status notin (deployed,superseded,uninstalled,failed,pending-install,pending-upgrade,pending-rollback)
    variables:
      release: object.label('name')
      revision: object.label('version')
      modified: object.label('modifiedAt')
    when: revision.matches('^[0-9]{1,9}$')
    require: >-
      objects('Secret', {'owner': 'helm', 'name': release})
      .exists(s, s.label('version').matches('^[0-9]{1,9}$') && int(s.label('version')) > int(revision))
    grace: 30m
    # An uninstallation changes the Secret of an old revision.
    since: "modified.matches('^[0-9]{1,10}$') ? string(timestamp(int(modified))) : object.field('metadata.creationTimestamp', '')"
    message: revision {{ revision }} of Helm release "{{ release }}" is stuck in {{ object.label('status') }}
    why: the release may be only partly installed or removed
    remedy: helm -n {{ object.field('metadata.namespace', 'default') }} history {{ release }}
    severity: warn
    layer: dependencies

tests:
  - name: an interrupted upgrade and a failed install are reported
    objects:
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.cart.v2
          namespace: shop
          labels: {owner: helm, name: cart, version: "2", status: pending-upgrade}
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.web.v1
          namespace: shop
          labels: {owner: helm, name: web, version: "1", status: failed}
    expect:
      - {code: HELM_RELEASE_STUCK, object: Secret shop/sh.helm.release.v1.cart.v2, message: pending-upgrade}
      - {code: HELM_RELEASE_FAILED, object: Secret shop/sh.helm.release.v1.web.v1}
  - name: earlier revisions and a running upgrade pass
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.cart.v8
          namespace: shop
          labels: {owner: helm, name: cart, version: "8", status: pending-upgrade}
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.cart.v9
          namespace: shop
          labels: {owner: helm, name: cart, version: "9", status: failed}
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.cart.v10
          namespace: shop
          creationTimestamp: "2026-03-02T11:45:00Z"
          labels: {owner: helm, name: cart, version: "10", status: pending-upgrade}
    expect: []
  - name: an uninstallation is reported once it has lasted
    now: 2026-03-02T12:00:00Z
    objects:
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.cart.v1
          namespace: shop
          labels: {owner: helm, name: cart, version: "1", status: uninstalling, modifiedAt: "1772445600"}
      - apiVersion: v1
        kind: Secret
        metadata:
          name: sh.helm.release.v1.web.v1
          namespace: shop
          creationTimestamp: "2026-01-01T00:00:00Z"
          labels: {owner: helm, name: web, version: "1", status: uninstalling, modifiedAt: "1772452680"}
    expect:
      - {code: HELM_RELEASE_STUCK, object: Secret shop/sh.helm.release.v1.cart.v1, message: uninstalling}
