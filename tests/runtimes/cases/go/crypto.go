// Hashes, signatures, encryption and random values.
package main

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
)

func init() {
	register("crypto", Cases{
		"signsWebhook":          signsWebhook,
		"derivesKeyWithPBKDF2":  derivesKeyWithPBKDF2,
		"encryptsWithGCM":       encryptsWithGCM,
		"signsWithECDSA":        signsWithECDSA,
		"createsDistinctTokens": createsDistinctTokens,
	})
}

func signsWebhook(Message) any {
	signature := hmac.New(sha256.New, []byte("webhook-key"))
	signature.Write([]byte(`{"order":1042}`))
	return base64.StdEncoding.EncodeToString(signature.Sum(nil))
}

func derivesKeyWithPBKDF2(Message) any {
	return hex.EncodeToString(must(pbkdf2.Key(sha256.New, "correct horse", []byte("salt of the user"), 1000, 32)))
}

func encryptsWithGCM(Message) any {
	key := sha256.Sum256([]byte("key for tests"))
	gcm := must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(key[:]))))
	encrypted := gcm.Seal(nil, nil, []byte("account 1042"), nil)
	return []any{len(encrypted), string(must(gcm.Open(nil, nil, encrypted, nil)))}
}

func signsWithECDSA(Message) any {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	digest := sha256.Sum256([]byte("order 1042"))
	signature := must(ecdsa.SignASN1(rand.Reader, key, digest[:]))
	return ecdsa.VerifyASN1(&key.PublicKey, digest[:], signature)
}

func createsDistinctTokens(Message) any {
	tokens := map[string]bool{}
	for range 20 {
		tokens[rand.Text()] = true
	}
	return len(tokens)
}
