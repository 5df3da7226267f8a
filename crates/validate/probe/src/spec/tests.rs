//! Tests specs from annotations, and exported specs.

use super::*;

fn service(annotations: &Value) -> Result<Target, SpecError> {
    let metadata = value!({"name": "db", "namespace": "shop", "annotations": annotations});
    let service = value!({"metadata": metadata, "spec": {"ports": [{"port": 6432}]}});
    let resolve = |reference: &SecretRef| Ok(format!("what {reference} holds").into_bytes());
    ProbeSpec::from_service(&service).expect("it has annotations of ours")?.target(&resolve)
}

#[test]
fn a_service_annotation_can_use_only_secrets_of_its_namespace() {
    let url = "probe.seaworthy.dev/url";
    let target =
        service(&value!({url: "postgres://app@/shop", "probe.seaworthy.dev/password": "secret:db/pw"}));
    let target = target.expect("it is right");
    assert_eq!(target.to_string(), "postgres://app@db.shop.svc:6432/shop");
    assert_eq!(target.password.unwrap().expose(), "what secret:shop/db/pw holds");
    // The local user's password must not go to a server that an annotation names.
    assert!(service(&value!({url: "postgres://app@/shop"})).expect("it is right").password.is_none());
    for reference in ["env:PGPASSWORD", "file:/etc/passwd", "secret:prod/db/pw"] {
        let password = value!({url: "postgres://app@/shop", "probe.seaworthy.dev/password": reference});
        let error = service(&password).expect_err(reference);
        assert_eq!(
            error.to_string(),
            "a `probe.seaworthy.dev` annotation can use only a Secret in the Service's namespace; write secret:NAME/KEY, without a namespace"
        );
        assert!(service(&value!({url: reference})).is_err(), "{reference} is no address there");
    }
}

#[test]
fn an_annotation_cannot_name_a_local_file_or_socket() {
    for url in ["postgres://db?sslrootcert=/etc/ca.pem", "postgres://?host=/var/run/postgresql"] {
        let error = service(&value!({"probe.seaworthy.dev/url": url})).expect_err(url);
        assert!(matches!(error, SpecError::LocalPathInAnnotation { .. }), "{error}");
    }
}

#[test]
fn an_exported_probe_includes_its_variables_and_files() {
    let here = |reference: &SecretRef| match reference.to_string().as_str() {
        "env:URL" => Ok(b"host=db sslrootcert=ca.pem".to_vec()),
        "env:PGUSER" => Ok(b"cashier".to_vec()),
        "env:PGPASSWORD" => Ok(b"made-up-exported".to_vec()),
        "file:ca.pem" => Ok(b"authority".to_vec()),
        _ => Err(ResolveError::from("not found")),
    };
    let files = ProbeSpec::export(&[ProbeSpec::default().at("env:URL")], "/files", &here).unwrap();
    let there = |reference: &SecretRef| {
        let file = files.iter().find(|(name, _)| reference.to_string() == format!("file:/files/{name}"));
        file.map(|(_, content)| content.clone()).ok_or_else(|| ResolveError::from("not found"))
    };
    let text = String::from_utf8(files.last().unwrap().1.clone()).unwrap();
    let target = ProbeSpec::read_all(EXPORT_FILE, &text).unwrap()[0].target(&there).unwrap();
    assert_eq!(target.to_string(), "postgres://cashier@db");
    assert_eq!(target.file("sslrootcert"), Some(&b"authority"[..]));
    assert_eq!(target.password.unwrap().expose(), "made-up-exported");
}

#[test]
fn an_assertion_without_a_value_is_rejected() {
    let read = |field: &str| {
        let header = "apiVersion: seaworthy.dev/v1alpha1\nkind: Probes";
        ProbeSpec::read_all("probes.yaml", &format!("{header}\nprobes:\n- url: http://web\n  {field}\n"))
    };

    for field in
        ["expect:", "expect: ~", "expect: '~'", "expectRegex: ''", "expectStatus:", "query:", "contract:"]
    {
        let error = read(field).expect_err(field).to_string();
        assert!(error.starts_with("probes.yaml:5:3:") && error.contains("needs a value"), "{error}");
    }
    for field in ["expect: ''", "expect: ~ok", "expect: 0", "ca:"] {
        assert!(read(field).is_ok(), "{field}");
    }

    let annotations =
        value!({"probe.seaworthy.dev/url": "http://web", "probe.seaworthy.dev/expect-regex": ""});
    assert!(matches!(service(&annotations), Err(SpecError::EmptyPattern { .. })));
}
