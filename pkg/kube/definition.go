package kube

import "slices"

// BuiltIn reports whether every kube-apiserver has the key's resource, without a CustomResourceDefinition.
func (k Key) BuiltIn() bool {
	switch k.Group {
	case "":
		_, ok := builtIn[k.Resource]
		return ok
	case "apiextensions.k8s.io":
		return k.Resource == "customresourcedefinitions"
	case "apiregistration.k8s.io":
		return k.Resource == "apiservices"
	}
	return false
}

// DefinitionKey returns the key of the CustomResourceDefinition of a custom resource.
func (k Key) DefinitionKey() string {
	return k.Prefix + "/apiextensions.k8s.io/customresourcedefinitions/" + k.Kind()
}

// Knows reports whether prefix is DefaultPrefix, or one that the Parser has learned.
func (p *Parser) Knows(prefix string) bool {
	return prefix == DefaultPrefix || slices.Contains(p.prefixes, prefix)
}

// DefinedVersions returns the versions that a CustomResourceDefinition lists, or nil if it can't be decoded.
func DefinedVersions(definition []byte) (names []string) {
	var doc struct {
		Spec struct{ Versions []struct{ Name string } }
	}
	decodeJSON(definition, &doc)
	for _, v := range doc.Spec.Versions {
		names = append(names, v.Name)
	}
	return names
}
