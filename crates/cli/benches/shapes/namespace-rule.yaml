apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
rules:
  - code: NAMESPACE_WITHOUT_TEAM
    kinds: Namespace
    when: object.metadata.name.startsWith('team-')
    require: object.label('team') != ''
    message: it has no team label
    remedy: add the label
