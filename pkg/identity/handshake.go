package identity

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/netsy-io/netsy/internal/base/connection"
)

// sharedProtocols are those of a port that serves HTTP beside gRPC, the preferred one first.
var sharedProtocols = []string{"h2", "http/1.1"}

// sharedCredentials begin each connection of a port that serves HTTP beside gRPC: they find out what the client
// speaks, and do the TLS handshake.
type sharedCredentials struct {
	credentials.TransportCredentials
	tls       *tls.Config // nil: the port takes no TLS
	plain     bool        // the port takes plain text
	hangUp    bool        // on HTTP/2 without TLS, rather than answer its requests with an error
	anonymous bool        // TLS clients need no certificate
	source    *Source     // of tls; nil on a client listener
	http      *HTTP
	refused   *refusals
}

func (c *sharedCredentials) Clone() credentials.TransportCredentials {
	clone := *c
	clone.TransportCredentials, clone.tls = c.TransportCredentials.Clone(), c.tls.Clone()
	return &clone
}

// ServerHandshake takes the connections that aren't HTTP/2 away from gRPC, in the way that gRPC provides for: by
// ErrConnDispatched. After any other error gRPC closes the connection.
func (c *sharedCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.handshake(c.source.revocable(raw))
	if observer, ok := raw.(connection.Observer); ok && err != nil {
		if cause := c.publicCause(err); cause != "" {
			observer.HandshakeRefused(cause)
		}
	}
	return conn, info, err
}

// publicCause describes a failed handshake without identifying the client. It returns "" if no client was refused.
func (c *sharedCredentials) publicCause(err error) string {
	wrongScheme := errors.As(err, new(schemeError))
	switch text := err.Error(); {
	case wrongScheme && c.hangUp: // the client also dials the URL with the right scheme
	case wrongScheme && c.tls == nil:
		return "the client uses TLS on a port without it"
	case wrongScheme:
		return "the client uses plain text on a port with TLS"
	case wentAway(err), errors.As(err, new(tls.RecordHeaderError)): // a port check, or no etcd client at all
	case strings.Contains(text, "remote error"):
		return "the client refuses the node's certificate"
	case strings.Contains(text, "didn't provide a certificate"):
		return "the client has no certificate"
	case strings.Contains(text, "expired"):
		return "the client's certificate has expired, or isn't valid yet"
	case strings.Contains(text, "certificate"):
		return "the node doesn't trust the client's certificate"
	case strings.Contains(text, "tls:"):
		return "the client and the node can't agree on TLS"
	}
	return ""
}

// schemeError refuses a client that speaks TLS to a port without it, or the reverse.
type schemeError struct{ error }

func (c *sharedCredentials) handshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, speaks, err := sniff(raw)
	if err != nil {
		c.report(raw, err)
		return nil, nil, err
	}
	switch {
	case speaks == speaksTLS && c.tls == nil:
		return nil, nil, c.turnAway(conn, speaks, "this port takes no TLS: use http:// and no certificates, "+
			"or have the node listen with https://")
	case speaks != speaksTLS && c.plain:
		return c.dispatch(conn, speaks == speaksHTTP2, nil)
	case speaks == speaksHTTP1 || speaks == speaksHTTP2:
		if c.anonymous {
			return nil, nil, c.turnAway(conn, speaks, "this port needs TLS: use https://")
		}
		return nil, nil, c.turnAway(conn, speaks, "this port needs TLS: use https:// and a client's certificate")
	}
	secure := tls.Server(conn, c.tls)
	if err := secure.Handshake(); err != nil {
		c.report(raw, err)
		return nil, nil, err
	}
	state := secure.ConnectionState()
	if err := c.source.bind(raw, &state); err != nil {
		c.report(raw, err)
		return nil, nil, err
	}
	return c.dispatch(secure, state.NegotiatedProtocol == "h2", &state)
}

func (c *sharedCredentials) report(conn net.Conn, err error) {
	c.refused.report("server", withCure(err), "peer", conn.RemoteAddr().String())
}

// dispatch gives a connection to gRPC or to HTTP. secure is nil for plain text.
func (c *sharedCredentials) dispatch(conn net.Conn, isHTTP2 bool, secure *tls.ConnectionState) (net.Conn, credentials.AuthInfo, error) {
	var state tls.ConnectionState
	var info credentials.AuthInfo
	if secure != nil {
		state = *secure
		info = credentials.TLSInfo{State: state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}
	}
	if isHTTP2 {
		return connection.Wrap(newHTTP2Conn(conn, state, c.http)), info, nil
	}
	if err := c.http.give(conn, state); err != nil { // not for who the other end is: no refusal
		c.refused.log.Debug("a connection for HTTP isn't taken", "peer", conn.RemoteAddr().String(), "error", err)
		return nil, nil, err
	}
	return nil, nil, credentials.ErrConnDispatched
}

// protocol is what a client speaks, by its first bytes.
type protocol int

const (
	speaksOther protocol = iota
	speaksTLS
	speaksHTTP1
	speaksHTTP2
)

const (
	sniffLeast = 4       // bytes that tell the protocols apart
	sniffMost  = 4 << 10 // enough for a client's first message: closing a socket with unread bytes would discard our answer
)

// sniff reads the first bytes of a connection, and returns a connection from which they can be read again.
func sniff(conn net.Conn) (net.Conn, protocol, error) {
	head := make([]byte, sniffMost)
	n, err := io.ReadAtLeast(conn, head, sniffLeast)
	if err != nil {
		return nil, speaksOther, err
	}
	return &sniffedConn{Conn: conn, head: head[:n]}, protocolOf(head[:sniffLeast]), nil
}

func protocolOf(head []byte) protocol {
	const handshakeRecord, majorVersion = 0x16, 3
	switch {
	case head[0] == handshakeRecord && head[1] == majorVersion:
		return speaksTLS
	case strings.HasPrefix(http2.ClientPreface, string(head)):
		return speaksHTTP2
	case slices.Contains([]string{"GET ", "HEAD", "POST", "PUT ", "OPTI", "DELE", "PATC"}, string(head)):
		return speaksHTTP1
	}
	return speaksOther
}

type sniffedConn struct {
	net.Conn
	head []byte // was read from Conn, and comes first
}

func (c *sniffedConn) Read(p []byte) (int, error) {
	if c.head == nil {
		return c.Conn.Read(p)
	}
	n := copy(p, c.head)
	if c.head = c.head[n:]; len(c.head) == 0 {
		c.head = nil
	}
	return n, nil
}

// turnAway handles a client that speaks TLS to a port without, or plain text to a port with TLS. It tells the log and
// the client what to change, since the client would otherwise only see its connection end.
func (c *sharedCredentials) turnAway(conn net.Conn, speaks protocol, cure string) error {
	err := schemeError{errors.New(cure)}
	c.refused.wrongScheme(conn, err)
	if speaks != speaksHTTP2 || c.hangUp || !answerHTTP2(conn, "netsy: "+cure) {
		// A TLS client can't read this either, but most then say that the server speaks HTTP.
		_, _ = io.WriteString(conn, "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\n"+cure+"\n")
	}
	return err
}

// turnAwayTime is how long the requests of a client that is turned away are answered.
const turnAwayTime = 2 * time.Second

// answerHTTP2 fails each request of a connection with text: gRPC's with a code that clients don't retry, others with
// status 400. It returns false if the client doesn't speak HTTP/2 after all. Errors of writing end the next read, too.
func answerHTTP2(conn net.Conn, text string) (spoken bool) {
	_ = conn.SetReadDeadline(time.Now().Add(turnAwayTime))
	if _, err := io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface))); err != nil {
		return false
	}
	fr := http2.NewFramer(conn, conn)
	fr.SetMaxReadFrameSize(maxRequestFrame)
	fr.ReadMetaHeaders, fr.MaxHeaderListSize = hpack.NewDecoder(4096, nil), httpHeaderBytes
	for ; ; spoken = true {
		frame, err := fr.ReadFrame()
		if err != nil {
			return spoken
		}
		if !spoken {
			_ = fr.WriteSettings()
		}
		switch f := frame.(type) {
		case *http2.SettingsFrame:
			if !f.IsAck() {
				_ = fr.WriteSettingsAck()
			}
		case *http2.MetaHeadersFrame:
			if isGRPC(f) {
				writeHeaders(fr, f.StreamID, true, ":status", "200", "content-type", "application/grpc",
					"grpc-status", strconv.Itoa(int(codes.FailedPrecondition)), "grpc-message", text)
			} else {
				writeHeaders(fr, f.StreamID, false, ":status", "400", "content-type", "text/plain")
				_ = fr.WriteData(f.StreamID, true, []byte(text+"\n"))
			}
		}
	}
}

// writeHeaders writes the fields, which are names and values in turn.
func writeHeaders(fr *http2.Framer, stream uint32, last bool, fields ...string) {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for field := range slices.Chunk(fields, 2) {
		// Sensitive fields stay out of the connection's table, so that each block can have an encoder of its own.
		_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true})
	}
	_ = fr.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: last})
}

// withCure adds the next step to the errors of a server's handshake that first attempts usually meet.
func withCure(err error) error {
	cure := ""
	switch text := err.Error(); {
	case errors.As(err, new(tls.RecordHeaderError)):
		cure = "this port needs TLS: use https://, and check that the port is the right one"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		cure = "issue the client's certificate from a CA that this port trusts"
	case strings.Contains(text, "didn't provide a certificate"):
		cure = "give the client a certificate from a CA that this port trusts (etcdctl: --cert and --key)"
	case strings.Contains(text, "remote error: tls: bad certificate"), strings.Contains(text, "remote error: tls: unknown certificate"):
		cure = "the client refuses this port's certificate: give it the CA (etcdctl: --cacert), and a host name that the certificate has"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, cure)
}
