# Rules that compare each object with those of another kind, for the benchmark. The first is the one in the manual.
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
rules:
  - code: DEPLOYMENT_WITHOUT_PDB
    kinds: Deployment
    require: objects('PodDisruptionBudget').exists(pdb, selects(pdb.spec.selector, object.spec.template.metadata.labels))
    message: no PDB selects the pods of this Deployment
    remedy: create one
  - code: SERVICE_WITHOUT_DEPLOYMENT
    kinds: Service
    require: objects('Deployment').exists(app, selects(object.spec.selector, app.spec.template.metadata.labels))
    message: it selects the pods of no Deployment
    remedy: correct its selector
  - code: SERVICE_NAMED_DIFFERENTLY
    kinds: Deployment
    require: objects('Service').exists_one(service, service.metadata.name == object.metadata.name)
    message: no Service has its name
    remedy: rename one
