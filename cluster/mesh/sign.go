package mesh

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
)

// Sign signs text with this node's key. The purpose prevents a signature from being reused in
// another context. The signature includes the public key, so a verifier needs only the node's ID.
func (i *Identity) Sign(purpose, text string) ([]byte, error) {
	spki, err := x509.MarshalPKIXPublicKey(i.key.Public())
	if err != nil {
		return nil, fmt.Errorf("encode public key: %w", err)
	}
	message := signed(purpose, text)
	hash := crypto.Hash(0)
	if _, is := i.key.(*ecdsa.PrivateKey); is {
		sum := sha256.Sum256(message)
		message = sum[:]
		hash = crypto.SHA256
	}
	signature, err := i.key.Sign(rand.Reader, message, hash)
	if err != nil {
		return nil, fmt.Errorf("sign: %w", err)
	}
	return append(append([]byte{byte(len(spki))}, spki...), signature...), nil
}

// errSignature is returned for a signature that no node created.
var errSignature = errors.New("the signature is not valid")

// SignedBy returns the ID of the node that signed text for a purpose. The caller must check whether
// that node is authorized.
func SignedBy(purpose, text string, signature []byte) (id string, err error) {
	if len(signature) == 0 || len(signature) <= 1+int(signature[0]) {
		return "", errSignature
	}
	spki, signature := signature[1:1+signature[0]], signature[1+signature[0]:]
	key, err := x509.ParsePKIXPublicKey(spki)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errSignature, err)
	}
	valid := false
	message := signed(purpose, text)
	switch key := key.(type) {
	case ed25519.PublicKey:
		valid = ed25519.Verify(key, message, signature)
	case *ecdsa.PublicKey:
		sum := sha256.Sum256(message)
		valid = ecdsa.VerifyASN1(key, sum[:], signature)
	}
	if !valid {
		return "", errSignature
	}
	return fingerprint(spki), nil
}

// signed returns the message to sign. TLS, which uses the same key, never signs a message with this
// prefix.
func signed(purpose, text string) []byte {
	return []byte("cvlab signature\x00" + purpose + "\x00" + text)
}
