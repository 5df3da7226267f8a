apiVersion: seaworthy.dev/v1alpha1
kind: UpgradeData
addOnChanges:
  - name: external-secrets-template-engine
    addOn: External Secrets Operator
    versions: "0.16-"
    source: https://github.com/external-secrets/external-secrets/issues/4633
    checked: 2025-04-09
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [ExternalSecret.external-secrets.io, ClusterExternalSecret.external-secrets.io]
      require: >-
        object.field('spec.externalSecretSpec', object.field('spec', {})).field('target.template.engineVersion', '') != 'v1'
      message: uses the template engine v1, which External Secrets 0.16 removes
      remedy: rewrite the template for engineVersion v2

  - name: external-secrets-providers
    addOn: External Secrets Operator
    versions: "2.0-"
    source: https://github.com/external-secrets/external-secrets/compare/v1.3.2...v2.0.0
    checked: 2026-08-08
    rule:
      code: UPGRADE_ADDON_BREAKING_CHANGE
      kinds: [SecretStore.external-secrets.io, ClusterSecretStore.external-secrets.io]
      variables:
        removed: "['alibaba', 'device42'].filter(name, name in object.field('spec.provider', {}))"
      require: size(removed) == 0
      message: uses the provider {{ removed }}, which External Secrets 2.0 removes
      remedy: move the secrets to another provider
