//go:build wasip1 && go1.24

package seaworthy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path"
	"time"
)

// The folders in which a pod finds certificates: that of its cluster, and that of the webhooks it serves where
// controller-runtime looks for it. The simulation puts the second one where else a scenario wants it.
const (
	account = "/var/run/secrets/kubernetes.io/serviceaccount"
	serving = "/tmp/k8s-webhook-server/serving-certs"
)

// makeCertificates gives the program a certificate that proves nothing, as nothing here asks for proof. Each program makes
// its own, once, before it starts.
func makeCertificates() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(0, err)
	about := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "simulation"}, DNSNames: []string{"localhost"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true,
	}
	certificate, err := x509.CreateCertificate(rand.Reader, about, about, &key.PublicKey, key)
	must(0, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	must(0, err)
	public := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	for _, file := range []struct {
		path string
		text []byte
	}{
		{account + "/ca.crt", public},
		{serving + "/ca.crt", public},
		{serving + "/tls.crt", public},
		{serving + "/tls.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})},
	} {
		must(0, os.MkdirAll(path.Dir(file.path), 0o755))
		must(0, os.WriteFile(file.path, file.text, 0o600))
	}
}
