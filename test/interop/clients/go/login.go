package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"

	"github.com/IBM/sarama"
	krbclient "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// login says how the next producers and consumers connect. The test's type of the same name describes the fields.
type login struct {
	Addr, CA, Certificate            string
	Mechanism, User, Secret, Service string
	Delegated                        bool
}

// secured is a library that takes part in the test of logins.
type secured interface {
	use(l login) error
	connect() error // makes one attempt to log in and send a request
}

// tls returns nil for a login without TLS.
func (l login) tls() (config *tls.Config, err error) {
	if l.CA == "" {
		return nil, nil
	}
	ca, err := os.ReadFile(l.CA)
	if err != nil {
		return nil, err
	}
	config = &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	if l.Certificate != "" {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = tls.LoadX509KeyPair(l.Certificate, l.Certificate)
	}
	return config, err
}

func (l login) scram() sasl.Mechanism {
	auth := scram.Auth{User: l.User, Pass: l.Secret, IsToken: l.Delegated}
	if l.Mechanism == "SCRAM-SHA-512" {
		return auth.AsSha512Mechanism()
	}
	return auth.AsSha256Mechanism()
}

func (l login) kerberos(context.Context) (kerberos.Auth, error) {
	config, configErr := krbconfig.Load(os.Getenv("KRB5_CONFIG"))
	keys, keysErr := keytab.Load(l.Secret)
	if err := errors.Join(configErr, keysErr); err != nil {
		return kerberos.Auth{}, err
	}
	c := krbclient.NewWithKeytab(l.User, config.LibDefaults.DefaultRealm, keys, config, krbclient.DisablePAFXFAST(true))
	return kerberos.Auth{Client: c, Service: l.Service}, nil
}

func (f *franz) use(l login) error {
	config, err := l.tls()
	f.addr, f.security = l.Addr, []kgo.Opt{kgo.DialTLSConfig(config)}
	switch l.Mechanism {
	case "PLAIN":
		f.security = append(f.security, kgo.SASL(plain.Auth{User: l.User, Pass: l.Secret}.AsMechanism()))
	case "SCRAM-SHA-256", "SCRAM-SHA-512":
		f.security = append(f.security, kgo.SASL(l.scram()))
	case "OAUTHBEARER":
		f.security = append(f.security, kgo.SASL(oauth.Auth{Token: l.Secret}.AsMechanism()))
	case "GSSAPI":
		f.security = append(f.security, kgo.SASL(kerberos.Kerberos(l.kerberos)))
	}
	return err
}

func (f *franz) connect() error {
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(f.addr)}, f.security...)...)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Ping(context.Background())
}

func (l *saramaLibrary) use(in login) error {
	config, tlsErr := in.tls()
	krb, krbErr := krbconfig.Load(os.Getenv("KRB5_CONFIG"))
	l.addr = []string{in.Addr}
	l.config = func() *sarama.Config {
		c := saramaConfig()
		c.Consumer.MaxWaitTime = pollWait / 3 // closing a consumer waits for its fetch
		c.Net.TLS.Enable, c.Net.TLS.Config = config != nil, config
		s := &c.Net.SASL
		s.Enable, s.Mechanism = in.Mechanism != "", sarama.SASLMechanism(in.Mechanism)
		s.User, s.Password, s.TokenProvider = in.User, in.Secret, saramaToken(in.Secret)
		s.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaSCRAM{mechanism: in.scram()} }
		s.GSSAPI = sarama.GSSAPIConfig{AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: in.Secret, Username: in.User,
			KerberosConfigPath: os.Getenv("KRB5_CONFIG"), Realm: krb.LibDefaults.DefaultRealm, ServiceName: in.Service,
			DisablePAFXFAST: true}
		return c
	}
	return errors.Join(tlsErr, krbErr)
}

func (l *saramaLibrary) connect() error {
	config := l.config()
	config.Metadata.Retry.Max = 0
	c, err := sarama.NewClient(l.addr, config)
	if err != nil {
		return err
	}
	return c.Close()
}

type saramaToken string

// Token implements sarama.AccessTokenProvider.
func (t saramaToken) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// saramaSCRAM computes the messages of SCRAM, which sarama leaves to the application.
type saramaSCRAM struct {
	mechanism sasl.Mechanism
	session   sasl.Session
	done      bool
}

// Begin does nothing, because the mechanism already has the credentials.
func (*saramaSCRAM) Begin(_, _, _ string) error { return nil }

// Step answers a challenge.
func (s *saramaSCRAM) Step(challenge string) (_ string, err error) {
	var message []byte
	if s.session == nil {
		s.session, message, err = s.mechanism.Authenticate(context.Background(), "")
	} else {
		s.done, message, err = s.session.Challenge([]byte(challenge))
	}
	return string(message), err
}

// Done reports whether the broker has proven itself.
func (s *saramaSCRAM) Done() bool { return s.done }
