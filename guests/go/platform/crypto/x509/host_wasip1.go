package x509

import (
	"crypto/sha256"
	"internal/host"
	"sync"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// loadHostRoots returns the host's certificate authorities, together with those of SSL_CERT_FILE. Every instance
// repeats this work, so we save time by parsing a certificate only when a chain names it.
func loadHostRoots() (*CertPool, error) {
	roots, err := loadSystemRoots()
	if err != nil {
		return nil, err
	}

	for _, der := range host.CertificateAuthorities() {
		if subject, found := findRawSubject(der); found {
			parse := sync.OnceValues(func() (*Certificate, error) { return ParseCertificate(der) })
			roots.addCertFunc(sha256.Sum224(der), string(subject), parse, nil)
		}
	}
	return roots, nil
}

// findRawSubject returns a certificate's subject in DER, without parsing the other fields.
func findRawSubject(der cryptobyte.String) (subject cryptobyte.String, found bool) {
	var certificate, fields cryptobyte.String
	found = der.ReadASN1(&certificate, asn1.SEQUENCE) &&
		certificate.ReadASN1(&fields, asn1.SEQUENCE) &&
		fields.SkipOptionalASN1(asn1.Tag(0).Constructed().ContextSpecific()) && // version
		fields.SkipASN1(asn1.INTEGER) && // serial number
		fields.SkipASN1(asn1.SEQUENCE) && // signature algorithm
		fields.SkipASN1(asn1.SEQUENCE) && // issuer
		fields.SkipASN1(asn1.SEQUENCE) && // validity
		fields.ReadASN1Element(&subject, asn1.SEQUENCE)
	return subject, found
}
