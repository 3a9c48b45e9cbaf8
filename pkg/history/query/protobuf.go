package query

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/netsy-io/netsy/pkg/kube"
)

// protobufAsJSON converts a stored object to the same JSON that the Kubernetes types would produce. Like them, it skips
// unknown fields.
func protobufAsJSON(value []byte) ([]byte, error) {
	s, err := loadSchema()
	if err != nil {
		return nil, err
	}
	c := converter{schema: s}
	envelope := c.parse(value[len("k8s\x00"):])
	typeMeta := c.message(envelope[1])
	apiVersion, kind, body := c.text(typeMeta[1]), c.text(typeMeta[2]), c.bytes(envelope[2])
	if c.err != nil {
		return nil, fmt.Errorf("its envelope is malformed: %w", c.err)
	}
	name, ok := s.Kinds[apiVersion+" "+kind]
	if !ok {
		return nil, fmt.Errorf("netsyctl has no schema for %q of %q", kind, apiVersion)
	}
	text := c.appendFields(fmt.Appendf(nil, `{"kind":%q,"apiVersion":%q`, kind, apiVersion), name, c.parse(body))
	if c.err != nil {
		return nil, fmt.Errorf("it is a malformed %s: %w", kind, c.err)
	}
	return append(text, '}'), nil
}

// converter turns protobuf into JSON. It keeps its first error, and continues with zero values.
type converter struct {
	schema
	err error
}

func (c *converter) fail(err error) { c.err = cmp.Or(c.err, err) }

// appendFields appends the fields of m to an unclosed JSON object.
func (c *converter) appendFields(object []byte, name string, m message) []byte {
	for _, f := range c.Messages[name] {
		if f.Name == "" {
			object = c.appendFields(object, f.Type, c.message(m[f.Number]))
		} else if v, empty := c.field(f, m[f.Number]); f.Keep || !empty {
			if len(object) > len("{") {
				object = append(object, ',')
			}
			object = fmt.Appendf(object, "%q:%s", f.Name, v)
		}
	}
	return object
}

var null = json.RawMessage("null")

func (c *converter) field(f schemaField, all []occurrence) (v json.RawMessage, empty bool) {
	switch {
	case f.Shape == "":
		v = c.value(f.Type, all)
		return v, string(v) == `""` || (!f.Keep && bytes.Equal(v, c.value(f.Type, nil)))
	case len(all) == 0:
		return null, true
	case f.Shape == "list":
		return c.list(f.Type, all), false
	case f.Shape == "map":
		entries := map[string]json.RawMessage{}
		for i := range all {
			entry := c.message(all[i : i+1])
			v := c.value(f.Type, entry[2])
			if f.Type == "bytes" && len(entry[2]) == 0 { // such as an empty value in a Secret
				v = c.marshal("")
			}
			entries[c.text(entry[1])] = v
		}
		return c.marshal(entries), false
	}
	return c.value(f.Type, all), false
}

func (c *converter) list(typ string, all []occurrence) json.RawMessage {
	items := make([]json.RawMessage, len(all))
	for i := range all {
		items[i] = c.value(typ, all[i:i+1])
	}
	return c.marshal(items)
}

// value converts a single value. An absent field yields the type's zero value.
func (c *converter) value(typ string, all []occurrence) json.RawMessage {
	switch typ {
	case "string":
		return c.marshal(c.text(all))
	case "bytes":
		return c.marshal(c.bytes(all))
	case "bool":
		return c.marshal(c.number(all) != 0)
	case "int32", "int64":
		return c.marshal(c.number(all))
	}
	m := c.message(all)
	switch typ { // messages with a custom JSON encoding
	case "ExtraValue":
		return c.list("string", m[1])
	case "Quantity":
		return c.marshal(cmp.Or(c.text(m[1]), "0"))
	case "IntOrString":
		if c.number(m[1]) == 0 {
			return c.marshal(c.number(m[2]))
		}
		return c.marshal(c.text(m[3]))
	case "Time":
		return c.timestamp(m, time.RFC3339)
	case "MicroTime":
		return c.timestamp(m, "2006-01-02T15:04:05.000000Z07:00")
	case "FieldsV1", "RawExtension":
		return c.embedded(c.bytes(m[1]))
	}
	return append(c.appendFields([]byte("{"), typ, m), '}')
}

func (c *converter) timestamp(m message, layout string) json.RawMessage {
	if len(m) == 0 {
		return null
	}
	return c.marshal(time.Unix(c.number(m[1]), c.number(m[2])).UTC().Format(layout))
}

func (c *converter) embedded(document []byte) json.RawMessage {
	if len(document) > 0 && !json.Valid(document) {
		if document = kube.AsJSON(document); document == nil {
			c.fail(errors.New("an embedded document is neither JSON nor an object in CBOR"))
		}
	}
	if len(document) == 0 {
		return null
	}
	return c.marshal(json.RawMessage(document))
}

func (c *converter) marshal(v any) json.RawMessage {
	text, err := json.Marshal(v)
	c.fail(err)
	return text
}

// message maps each field number of a protobuf message to its occurrences.
type message map[protowire.Number][]occurrence

// occurrence is an encoded field, with its tag.
type occurrence []byte

func (c *converter) parse(encoded []byte) message {
	m := message{}
	for len(encoded) > 0 {
		number, _, n := protowire.ConsumeField(encoded)
		if n < 0 {
			c.fail(protowire.ParseError(n))
			break
		}
		m[number], encoded = append(m[number], encoded[:n]), encoded[n:]
	}
	return m
}

// message merges the occurrences of a message, as protobuf prescribes.
func (c *converter) message(all []occurrence) message {
	var merged []byte
	for i := range all {
		merged = append(merged, c.bytes(all[i:i+1])...)
	}
	return c.parse(merged)
}

// last returns the last occurrence of a scalar field without its tag, or nil. In protobuf, the last one wins.
func (c *converter) last(all []occurrence, want protowire.Type) []byte {
	if len(all) == 0 {
		return nil
	}
	field := all[len(all)-1]
	number, typ, n := protowire.ConsumeTag(field)
	if typ != want {
		c.fail(fmt.Errorf("field %d has the wrong wire type", number))
		return nil
	}
	return field[n:]
}

func (c *converter) bytes(all []occurrence) []byte {
	v, _ := protowire.ConsumeBytes(c.last(all, protowire.BytesType))
	return v
}

func (c *converter) text(all []occurrence) string { return string(c.bytes(all)) }

func (c *converter) number(all []occurrence) int64 {
	v, _ := protowire.ConsumeVarint(c.last(all, protowire.VarintType))
	return int64(v)
}
