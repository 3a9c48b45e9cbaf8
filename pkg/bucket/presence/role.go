package presence

// Role is the kind of a server process. The values are stored, in keys and in reports.
type Role string

const (
	Node      Role = "node"
	Elector   Role = "elector"
	Compactor Role = "compactor"
)
