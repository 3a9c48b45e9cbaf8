package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TokenTTL is the default lifetime of a token after its issue or renewal.
const TokenTTL = time.Hour

// SecretBytes is the length of the secret that signs tokens.
const SecretBytes = 32

// errNoPassword has the same code and message as in etcd.
var errNoPassword = status.Error(codes.Unknown, "auth: authentication failed, password was given for no password user")

// CanSign reports whether there is a signing secret. A state imported from etcd has none at first.
func (s *State) CanSign() bool { return len(s.head.Secret) > 0 }

// NoPassword reports whether a user can authenticate only with a certificate.
func NoPassword(o *authpb.UserAddOptions) bool { return o != nil && o.NoPassword }

// CheckPassword returns nil if a password is the user's. It takes some 50 ms of processor time, by design.
func (s *State) CheckPassword(user, password string) error {
	u := s.users[user]
	switch {
	case !s.head.Enabled:
		return rpctypes.ErrGRPCAuthNotEnabled
	case u == nil:
		return rpctypes.ErrGRPCAuthFailed
	case NoPassword(u.Options):
		return errNoPassword
	case bcrypt.CompareHashAndPassword(u.Password, []byte(password)) != nil:
		return rpctypes.ErrGRPCAuthFailed
	}
	return nil
}

// Token issues a token for a user who has a password. It consists of the user's name, the expiry time and a signature.
// The signature covers the password hash, so changing the password or deleting the user invalidates the token.
func (s *State) Token(user string, now time.Time) string { return s.TokenFor(user, now, TokenTTL) }

// TokenFor is like Token, with a lifetime of ttl, which must be a whole number of seconds. A lifetime other than
// TokenTTL is stored as a fourth, signed part of the token, so that every node renews the token by the same amount,
// regardless of its own settings.
func (s *State) TokenFor(user string, now time.Time, ttl time.Duration) string {
	until := now.Add(ttl).Unix()
	text := encode([]byte(user)) + "." + strconv.FormatInt(until, 10) + "." + encode(s.sign(s.users[user], until, ttl))
	if ttl != TokenTTL {
		text += "." + strconv.FormatInt(int64(ttl/time.Second), 10)
	}
	return text
}

// token is a parsed token.
type token struct {
	user      string
	until     int64
	ttl       time.Duration
	signature []byte
	id        string // the text before the signature; not secret
}

func parseToken(text string) (t token, ok bool) {
	parts := strings.SplitN(text, ".", 4)
	if len(parts) < 3 {
		return token{}, false
	}
	ttl := TokenTTL
	if len(parts) == 4 {
		seconds, err := strconv.ParseUint(parts[3], 10, 32)
		if ttl = time.Duration(seconds) * time.Second; err != nil || ttl == 0 {
			return token{}, false
		}
	}
	name, err1 := decode(parts[0])
	until, err2 := strconv.ParseInt(parts[1], 10, 64)
	signature, err3 := decode(parts[2])
	id := encode(name) + "." + strconv.FormatInt(until, 10) // re-encode, so that the id doesn't depend on the client's encoding
	return token{string(name), until, ttl, signature, id}, err1 == nil && err2 == nil && err3 == nil
}

// owner returns the token's user, or nil if the token is invalid or expired.
func (s *State) owner(text string, now time.Time) *authpb.User {
	t, ok := parseToken(text)
	if !ok || now.Unix() >= s.expiry(t) {
		return nil
	}
	u := s.users[t.user]
	if u == nil || len(u.Password) == 0 || !s.CanSign() || !hmac.Equal(t.signature, s.sign(u, t.until, t.ttl)) {
		return nil
	}
	return u
}

func (s *State) sign(u *authpb.User, until int64, ttl time.Duration) []byte {
	h := hmac.New(sha256.New, s.head.Secret)
	var n [8]byte
	for _, part := range [][]byte{u.Name, u.Password} {
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		h.Write(n[:])
		h.Write(part)
	}
	binary.BigEndian.PutUint64(n[:], uint64(until))
	h.Write(n[:])
	if ttl != TokenTTL {
		binary.BigEndian.PutUint64(n[:], uint64(ttl))
		h.Write(n[:])
	}
	return h.Sum(nil)
}

func encode(b []byte) string          { return base64.RawURLEncoding.EncodeToString(b) }
func decode(s string) ([]byte, error) { return base64.RawURLEncoding.DecodeString(s) }
