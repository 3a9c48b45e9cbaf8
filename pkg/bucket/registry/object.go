package registry

import (
	"crypto/rand"
	"encoding/hex"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Each document has a struct that mirrors its JSON: storedCluster, storedCutover, storedMembers and storedNode. A
// jsontext.Value with the tag ",embed" collects the fields of other releases, so that a write carries them over.

var (
	// reading accepts invalid UTF-8, as every release has. Otherwise one such byte would make a document Garbled.
	reading = json.JoinOptions(jsonv1.FormatDurationAsNano(true), jsontext.AllowInvalidUTF8(true))
	// writing produces the bytes that every release has written.
	writing = jsonv1.DefaultOptionsV1()
)

var (
	errMissing   = errors.New("field is missing")
	errNotObject = errors.New("not a JSON object")
)

// object is a document that is known to be one JSON object, in which no name appears twice.
type object struct {
	key    string
	body   []byte
	fields map[string]jsontext.Value
}

// parseObject checks the syntax of the document at key. Its error is a *DamagedError.
func parseObject(key string, body []byte) (object, error) {
	o := object{key: key, body: body}
	err := json.Unmarshal(body, &o.fields, reading)
	switch syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err); {
	case errors.Is(err, jsontext.ErrDuplicateName):
		at := syntax.JSONPointer
		return object{}, o.damaged(at.Parent(), fmt.Errorf("%q: field appears twice", at.LastToken()))
	case isSyntax:
		return object{}, o.damaged("", fmt.Errorf("not JSON: %w", syntax.Err))
	case err != nil, o.fields == nil:
		return object{}, o.damaged("", errNotObject)
	}
	return o, nil
}

func (o object) has(name string) bool { return o.fields[name] != nil }

// decode fills the struct at v. Its error is a *DamagedError.
//
// Package json takes both null and a missing field for zero, and a zero epoch or quorum would pass for a valid one. So
// decode insists on the required fields. It also refuses null for each field that v declares for the document itself,
// or for a required object. Elsewhere, releases do write null for an empty list.
func (o object) decode(v any, required ...jsontext.Pointer) error {
	kinds := map[jsontext.Pointer]jsontext.Kind{}
	if err := json.Unmarshal(o.body, v, reading, noteKinds(kinds)); err != nil {
		return o.wrongValue(err)
	}
	for _, field := range slices.Concat(required, slices.Sorted(maps.Keys(kinds))) {
		kind, found := kinds[field]
		refusesNull := field.Parent() == "" || slices.Contains(required, field.Parent())
		if !found || (kind == jsontext.KindNull && refusesNull) {
			return o.damaged(field, errMissing)
		}
	}
	return nil
}

// noteKinds makes json.Unmarshal record the kind of each field that it decodes. It leaves out those that stay raw.
func noteKinds(kinds map[jsontext.Pointer]jsontext.Kind) json.Options {
	return json.WithUnmarshalers(json.UnmarshalFromFunc(func(d *jsontext.Decoder, into any) error {
		_, staysRaw := into.(*jsontext.Value)
		within, tokens := d.StackIndex(d.StackDepth())
		followsName := within == jsontext.KindBeginObject && tokens%2 == 1
		if followsName && !staysRaw {
			kinds[d.StackPointer()] = d.PeekKind()
		}
		return errors.ErrUnsupported // leaves the value to the usual rules
	}))
}

// clusterID decodes only cluster_id, so that another cluster's document is reported as such, whatever else it holds.
func (o object) clusterID() (string, error) {
	var s struct {
		ID string `json:"cluster_id"`
	}
	err := o.decode(&s, "/cluster_id")
	return s.ID, err
}

// parseOwnObject is like parseObject, and also fails if the document belongs to another cluster.
func parseOwnObject(key string, body []byte, clusterID string) (object, error) {
	o, err := parseObject(key, body)
	if err != nil {
		return object{}, err
	}
	found, err := o.clusterID()
	if err == nil && found != clusterID {
		err = &ClusterMismatchError{Key: key, Want: clusterID, Found: found}
	}
	return o, err
}

func (o object) wrongValue(err error) error {
	wrong, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return o.damaged("", err)
	}
	if wrong.Err != nil {
		return o.damaged(wrong.JSONPointer, fmt.Errorf("is not a valid %s: %w", wrong.GoType, wrong.Err))
	}
	return o.damaged(wrong.JSONPointer, fmt.Errorf("is a JSON %s, expected %s", kindNames[wrong.JSONKind], wrong.GoType))
}

var kindNames = map[jsontext.Kind]string{
	jsontext.KindString: "string", jsontext.KindNumber: "number", jsontext.KindTrue: "bool", jsontext.KindFalse: "bool",
	jsontext.KindBeginObject: "object", jsontext.KindBeginArray: "array",
}

func (o object) damaged(field jsontext.Pointer, err error) error {
	return &DamagedError{Key: o.key, Field: strings.Join(slices.Collect(field.Tokens()), "."), Err: err}
}

// encodeObject returns a document's JSON, indented and with its fields in alphabetical order.
func encodeObject(v any) []byte {
	var fields map[string]jsontext.Value
	if err := json.Unmarshal(marshal(v), &fields, writing); err != nil {
		panic(fmt.Sprintf("registry: sorting the fields of %T: %v", v, err))
	}
	return append(marshal(fields, jsontext.WithIndent("  ")), '\n')
}

func marshal(v any, options ...json.Options) jsontext.Value {
	b, err := json.Marshal(v, writing, json.JoinOptions(options...))
	if err != nil {
		panic(fmt.Sprintf("registry: marshalling %T: %v", v, err))
	}
	return b
}

func newWriteID() string {
	var b [16]byte
	rand.Read(b[:]) // rand.Read never fails
	return hex.EncodeToString(b[:])
}
