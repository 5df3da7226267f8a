//! Finds AWS credentials in the order of the AWS SDKs: an access key, the profile, web identity, the container's endpoint.
//!
//! The chain is assembled here because the default one of `aws-config` always ends with the instance metadata service.

use super::S3Error;
use crate::error::ProbeError;
use crate::target::Target;
use aws_config::meta::credentials::CredentialsProviderChain;
use aws_config::web_identity_token::WebIdentityTokenCredentialsProvider;
use aws_config::{Region, ecs, imds, profile, provider_config::ProviderConfig};
use aws_credential_types::Credentials;
use aws_credential_types::credential_fn::provide_credentials_fn;
use aws_credential_types::provider::error::CredentialsError;
use aws_credential_types::provider::{ProvideCredentials, SharedCredentialsProvider};
use aws_smithy_http_client::tls::{Provider, rustls_provider::CryptoMode};
use std::error::Error;

/// Returns an option of the target, or else a property of the AWS profile.
pub(super) async fn setting(target: &Target, option: &str, property: &str) -> Option<String> {
    if target.option(option).is_some() || target.is_untrusted {
        return target.option(option).map(str::to_owned);
    }
    let (file_system, environment, files) = Default::default();
    profile::load(&file_system, &environment, &files, None).await.ok()?.get(property).map(str::to_owned)
}

/// Returns `None` for anonymous access.
pub(super) async fn load(target: &Target, region: &str) -> Result<Option<Credentials>, ProbeError> {
    let of_option = target.option("access_key_id");
    let key = Some(target.user.as_str()).filter(|user| !user.is_empty()).or(of_option);
    let names_profile = std::env::var_os("AWS_PROFILE").is_some_and(|name| !name.is_empty());
    match (key, &target.password) {
        _ if target.flag("anonymous") == Some(true) => Ok(None),
        (Some(key), Some(secret)) => {
            // The session token of the environment's key must not be sent with another key, to another server.
            let token = target.option("session_token").filter(|_| of_option.is_none_or(|own| own == key));
            Ok(Some(Credentials::new(key, secret.expose(), token.map(str::to_owned), None, "seaworthy")))
        }
        (None, None) if target.is_untrusted => Ok(None),
        (None, None) => match load_from_chain(target, region).await {
            Err(CredentialsError::CredentialsNotLoaded(_)) if !names_profile => Ok(None),
            Err(CredentialsError::CredentialsNotLoaded(_)) => Err(S3Error::UnknownProfile.into()),
            loaded => Ok(Some(loaded.map_err(S3Error::Credentials)?)),
        },
        _ => Err(S3Error::IncompleteKey.into()),
    }
}

async fn load_from_chain(target: &Target, region: &str) -> Result<Credentials, CredentialsError> {
    // The errors of the providers may repeat these tokens.
    let files = ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
    let tokens = files.into_iter().filter_map(|name| std::fs::read_to_string(std::env::var_os(name)?).ok());
    let tokens = tokens.chain(std::env::var("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
    tokens.for_each(|token| redact::register(&token));
    let http = aws_smithy_http_client::Builder::new().tls_provider(Provider::Rustls(CryptoMode::Ring));
    let config = ProviderConfig::without_region().with_http_client(http.build_https());
    let config = config.with_region(Some(Region::new(region.to_owned())));
    let instance = if target.flag("imds") == Some(true) {
        let provider = imds::credentials::ImdsCredentialsProvider::builder().configure(&config);
        SharedCredentialsProvider::new(provider.build())
    } else {
        let refuse = || async { Err(CredentialsError::not_loaded("the URL option imds=true is not set")) };
        SharedCredentialsProvider::new(provide_credentials_fn(refuse))
    };
    let profile = profile::ProfileFileCredentialsProvider::builder().configure(&config);
    let profile = profile.with_custom_provider("Ec2InstanceMetadata", instance.clone());
    let chain = CredentialsProviderChain::first_try("profile", profile.build())
        .or_else("web identity", WebIdentityTokenCredentialsProvider::builder().configure(&config).build())
        .or_else("container", ecs::EcsCredentialsProvider::builder().configure(&config).build())
        .or_else("instance metadata", instance);
    let credentials = chain.provide_credentials().await?;
    redact::register(credentials.secret_access_key());
    redact::register(credentials.session_token().unwrap_or_default());
    Ok(credentials)
}

/// Joins the causes of an error. Its own message says only what kind of error it is.
pub(super) fn causes(error: &CredentialsError) -> String {
    let causes = std::iter::successors(Some(error.source().unwrap_or(error)), |&cause| cause.source());
    let mut causes: Vec<String> = causes.map(ToString::to_string).collect();
    causes.dedup();
    causes.join(": ")
}
