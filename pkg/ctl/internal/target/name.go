package target

// Name returns what people call the opened cluster.
func (t *Target) Name() string { return t.settings.Name() }
