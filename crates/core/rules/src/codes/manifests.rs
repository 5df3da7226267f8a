//! The finding codes of the check `manifest-validation`.

report::define_codes! {
    family: Check;

    MANIFEST_INVALID {
        outcome: Fail,
        meaning: "the API server would reject a manifest",
        example: "Deployment shop/web: the API server of Kubernetes 1.37 would reject this manifest: Deployment in version \"v1\" cannot be handled as a Deployment: strict decoding error: unknown field \"spec.replica\"",
        causes: &[
            "A field is misspelled, is indented at the wrong level, or has a value of the wrong type.",
            "The `apiVersion` is misspelled, was removed, or is an alpha or beta API that is off by default.",
            "A custom resource violates the schema of its CRD.",
        ],
        why: "kubectl apply fails for this object, so other objects that depend on it may not work",
        advice: &[
            "Correct the field that the message names. `kubectl explain KIND.FIELD` shows the valid fields.",
            "Test the result with `seaworthy check -f FILE` or `kubectl apply --dry-run=server -f FILE`.",
        ],
    }

    MANIFEST_DUPLICATE {
        outcome: Fail,
        meaning: "an object is defined twice, or a manifest has the same key twice",
        example: "Deployment shop/web: duplicate key \"env\": only its last value is used",
        causes: &[
            "A manifest was copied, and the copy kept the name.",
            "A merge or a template added a key that the map already had.",
            "Two applications of one cluster install the same object.",
        ],
        why: "only one of the definitions takes effect, and Kustomize refuses a directory that has both",
        advice: &["Merge the two definitions, or rename one of them."],
    }

    MANIFEST_SELECTS_NOTHING {
        outcome: Warn,
        meaning: "the selector of a manifest matches none of the pod templates or Services beside it",
        example: "Service shop/cart: the selector app=carts matches no pod template in the input",
        causes: &[
            "A label is misspelled, or was changed in only one of the two manifests.",
            "The manifests have different namespaces.",
            "The selected objects are created outside the input.",
        ],
        why: "an object whose selector matches nothing has no effect, and a Service refuses connections",
        advice: &["Make the selector match the labels, or add the manifests of the selected objects to the input."],
    }
}
