package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// syncTLS keeps two Secrets with a certificate each: one for clients, one for peers.
func (o *operator) syncTLS(ctx context.Context, cluster *Cluster) (bool, error) {
	for _, suffix := range []string{"-tls-clients", "-tls-peers"} {
		secret := &core.Secret{ObjectMeta: cluster.child(cluster.Name + suffix), Type: core.SecretTypeTLS}
		found, err := o.find(ctx, secret)
		if found && !o.correct {
			// Bug (interrupted writes): the first Secret does not prove that the second was created.
			return true, nil
		}
		if err == nil && !found {
			err = o.createWithCertificate(ctx, secret)
		}
		if err != nil || !meta.IsControlledBy(secret, cluster) {
			return false, err
		}
	}
	return true, nil
}

// createWithCertificate creates the Secret with a new key and a self-signed certificate.
func (o *operator) createWithCertificate(ctx context.Context, secret *core.Secret) error {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: secret.Name}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return err
	}
	secret.Data = map[string][]byte{
		core.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		core.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	}
	return o.client.Create(ctx, secret)
}
