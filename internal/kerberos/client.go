package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/client"
	"github.com/oiweiwei/gokrb5.fork/v9/config"
	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Client holds the tickets of a user. It renews them in the background until it is closed.
type Client struct{ tickets *client.Client }

// LoginWithKeytab gets a ticket-granting ticket from the KDC.
func LoginWithKeytab(c Config, k Keytab) (_ *Client, err error) {
	defer survive("the answer of the KDC", &err)
	name, realm, _ := strings.Cut(k.principal, "@")
	// Active Directory does not answer the library's probe for FAST.
	tickets := client.NewWithKeytab(name, realm, k.keys, c.asking(k.keyTypes()), client.DisablePAFXFAST(true))
	if err := tickets.Login(); err != nil {
		return nil, err
	}
	return &Client{tickets}, nil
}

// LoginWithCache uses the tickets that kinit has stored. principal may be empty.
func LoginWithCache(c Config, data []byte, principal string, now time.Time) (_ *Client, err error) {
	defer survive("the ticket cache", &err)
	var cache credentials.CCache
	if err := cache.Unmarshal(data); err != nil {
		return nil, err
	}
	owner := cache.GetClientPrincipalName().PrincipalNameString() + "@" + cache.GetClientRealm()
	if principal != "" && c.qualify(principal) != owner {
		return nil, fmt.Errorf("the tickets belong to %s", owner)
	}
	if !slices.ContainsFunc(cache.GetEntries(), func(t *credentials.Credential) bool { return t.EndTime.After(now) }) {
		return nil, errors.New("the tickets have expired")
	}
	tickets, err := client.NewFromCCache(&cache, c.asking(keyTypes))
	if err != nil {
		return nil, err
	}
	return &Client{tickets}, nil
}

// asking returns the settings of a client whose long-term keys have these types.
func (c Config) asking(ownTypes []int32) *config.Config {
	settings := *c.settings
	settings.LibDefaults.DefaultTktEnctypeIDs, settings.LibDefaults.DefaultTGSEnctypeIDs = ownTypes, keyTypes
	return &settings
}

// Close forgets the tickets. Logins that have begun can still finish.
func (c *Client) Close() { c.tickets.Destroy() }

// Initiate gets a ticket for a service such as kafka/HOST, and returns a login with its first message.
func (c *Client) Initiate(service string) (_ *Initiation, _ []byte, err error) {
	defer survive("the answer of the KDC", &err)
	ticket, key, err := c.tickets.GetServiceTicket(service)
	if err != nil {
		return nil, nil, err
	}
	proof, err := types.NewAuthenticator(c.tickets.Credentials.Domain(), c.tickets.Credentials.CName())
	if err != nil {
		return nil, nil, err
	}
	return initiate(ticket, key, proof)
}

func initiate(ticket messages.Ticket, key types.EncryptionKey, proof types.Authenticator) (*Initiation, []byte, error) {
	const bindingsSize = 16
	checksum := [checksumSize]byte{0: bindingsSize, flagsOffset: gssapi.ContextFlagMutual | gssapi.ContextFlagInteg}
	proof.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: checksum[:]}
	request, err := messages.NewAPReq(ticket, key, proof)
	if err != nil {
		return nil, nil, err
	}
	types.SetFlag(&request.APOptions, flags.APOptionMutualRequired)
	message, err := frame(requestPrefix, &request)
	return &Initiation{proof: proof, session: session{key: key, sequence: uint32(proof.SeqNumber)}}, message, err
}

// Initiation is one login of a client. The broker must prove that it has the service's key.
type Initiation struct {
	proof   types.Authenticator
	session session
	proven  bool
}

// Challenge answers a message of the broker. done means that the answer is the last message.
func (i *Initiation) Challenge(message []byte) (done bool, answer []byte, err error) {
	defer survive("the broker's Kerberos message", &err)
	if !i.proven {
		return false, []byte{}, i.checkBroker(message)
	}
	if err := i.session.checkLayers(message); err != nil {
		return false, nil, err
	}
	answer, err = i.session.signLayers()
	return true, answer, err
}

func (i *Initiation) checkBroker(message []byte) error {
	var reply messages.APRep
	if err := unframe(message, replyPrefix, &reply); err != nil {
		return err
	}
	err := reply.DecryptEncPart(i.session.key)
	echo := reply.DecryptedEncPart
	if err != nil || echo.CTime.Unix() != i.proof.CTime.Unix() || echo.Cusec != i.proof.Cusec {
		return errors.New("the broker did not prove that it has the service's key")
	}
	if len(echo.Subkey.KeyValue) > 0 {
		i.session.key, i.session.flags = echo.Subkey, acceptorSubkey
	}
	i.proven = true
	return nil
}
