//! A Kubernetes API client.
