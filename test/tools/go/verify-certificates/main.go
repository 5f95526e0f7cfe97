// Reads certificates and questions about them as JSON, and answers what Go's crypto/x509 says to each: the reference
// for node/network/tls/go.
package main

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"time"
)

type question struct {
	// Places in the list of certificates; the first of Sent is the one in question.
	Sent    []int
	Trusted []int
	Usage   string
	Host    string
	TimeMs  int64
}

type input struct {
	Certificates [][]byte
	Questions    []question
}

type answer struct {
	// Empty for yes.
	Chain string `json:"chain"`
	Host  string `json:"host"`
}

func main() {
	var in input
	if err := json.NewDecoder(os.Stdin).Decode(&in); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	parsed := make([]*x509.Certificate, len(in.Certificates))
	problems := make([]error, len(in.Certificates))
	for i, der := range in.Certificates {
		parsed[i], problems[i] = x509.ParseCertificate(der)
	}
	answers := make([]answer, len(in.Questions))
	for i, asked := range in.Questions {
		answers[i] = answerTo(asked, parsed, problems)
	}
	json.NewEncoder(os.Stdout).Encode(answers)
}

func answerTo(asked question, parsed []*x509.Certificate, problems []error) answer {
	roots, sent := x509.NewCertPool(), x509.NewCertPool()
	for _, i := range append(append([]int{}, asked.Sent...), asked.Trusted...) {
		if problems[i] != nil {
			return answer{Chain: "cannot be read: " + problems[i].Error()}
		}
	}
	// crypto/tls applies this limit to everything that the other side sends, before it verifies the chain.
	for _, i := range asked.Sent {
		if key, isRsa := parsed[i].PublicKey.(*rsa.PublicKey); isRsa && key.N.BitLen() > 8192 {
			return answer{Chain: "an RSA key is too large"}
		}
	}
	for _, i := range asked.Trusted {
		roots.AddCert(parsed[i])
	}
	for _, i := range asked.Sent[1:] {
		sent.AddCert(parsed[i])
	}
	usage := x509.ExtKeyUsageClientAuth
	if asked.Usage == "serverAuth" {
		usage = x509.ExtKeyUsageServerAuth
	}
	leaf := parsed[asked.Sent[0]]
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots:         roots,
		Intermediates: sent,
		CurrentTime:   time.UnixMilli(asked.TimeMs),
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	return answer{Chain: textOf(err), Host: textOf(leaf.VerifyHostname(asked.Host))}
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
