package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"slices"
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

// secretBytes is the length of a token's secret.
const secretBytes = 32

// errNoPassword has the same code and message as in etcd.
var errNoPassword = status.Error(codes.Unknown, "auth: authentication failed, password was given for no password user")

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

// NewToken returns a token with a random secret. It is valid once the records of State.Login are applied. ttl must be a
// whole number of seconds.
func NewToken(user string, now time.Time, ttl time.Duration) string {
	secret := make([]byte, secretBytes)
	rand.Read(secret) // rand.Read never fails
	return token{user: user, until: now.Add(ttl).Unix(), ttl: ttl, secret: secret}.String()
}

// token is a parsed token.
type token struct {
	user   string
	until  int64         // the expiry time at its issue, in Unix seconds
	ttl    time.Duration // part of the token, so that every node renews it by the same amount, whatever its own settings
	secret []byte        // random
}

func (t token) String() string {
	text := encode([]byte(t.user)) + "." + strconv.FormatInt(t.until, 10) + "." + encode(t.secret)
	if t.ttl != TokenTTL {
		text += "." + strconv.FormatInt(int64(t.ttl/time.Second), 10)
	}
	return text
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
	secret, err3 := decode(parts[2])
	return token{string(name), until, ttl, secret}, err1 == nil && err2 == nil && err3 == nil
}

// owner returns the token's user, or nil if the token is invalid or expired.
func (s *State) owner(text string, now time.Time) *authpb.User {
	t, ok := parseToken(text)
	if _, expiry := s.lookUp(t); !ok || now.Unix() >= expiry {
		return nil
	}
	return s.users[t.user]
}

// lookUp returns the id of a token's record, and when the token expires, in Unix seconds. An invalid token has expired
// at 0.
func (s *State) lookUp(t token) (id string, expiry int64) {
	u := s.users[t.user]
	if u == nil || len(u.Password) == 0 {
		return "", 0
	}
	// A reader of the bucket sees the id, but can't compute the token's secret from it. The id changes with the password,
	// and whenever Auth is enabled, so that the token then has no record any more.
	key := binary.BigEndian.AppendUint64(slices.Clip(t.secret), s.head.EnabledAt)
	id = idPrefix(t.user) + encode(t.digest(key, u))
	return id, s.expiries[id]
}

// idPrefix begins the ids of all of a user's tokens.
func idPrefix(user string) string { return encode([]byte(user)) + "." }

// digest returns an HMAC of the token's times, and of its user's name and password hash.
func (t token) digest(key []byte, u *authpb.User) []byte {
	h := hmac.New(sha256.New, key)
	var n [8]byte
	for _, part := range [][]byte{u.Name, u.Password} {
		binary.BigEndian.PutUint64(n[:], uint64(len(part)))
		h.Write(n[:])
		h.Write(part)
	}
	binary.BigEndian.PutUint64(n[:], uint64(t.until))
	h.Write(n[:])
	if t.ttl != TokenTTL {
		binary.BigEndian.PutUint64(n[:], uint64(t.ttl))
		h.Write(n[:])
	}
	return h.Sum(nil)
}

func encode(b []byte) string          { return base64.RawURLEncoding.EncodeToString(b) }
func decode(s string) ([]byte, error) { return base64.RawURLEncoding.DecodeString(s) }
